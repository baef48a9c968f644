package core

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-secrets/coffer/core/audit"
	"github.com/coffer-secrets/coffer/core/leases/issued"
	"github.com/coffer-secrets/coffer/core/logs"
	"github.com/coffer-secrets/coffer/core/members"
	"github.com/coffer-secrets/coffer/core/mfa"
	"github.com/coffer-secrets/coffer/core/mounts"
	"github.com/coffer-secrets/coffer/core/request"
	"github.com/coffer-secrets/coffer/core/state"
	"github.com/coffer-secrets/coffer/engines"
	"github.com/coffer-secrets/coffer/seal"
)

// These are a request as it came in, its place in the cluster, and its answer.
type (
	Inbound  = request.Inbound
	Place    = request.Place
	Outbound = request.Outbound
)

// ErrNotLeader is a request that only the leader can answer. Nothing has been
// done for it, nor will be.
var ErrNotLeader = request.ErrNotLeader

// Node is one member of the cluster, as the core needs it.
type Node interface {
	state.Replica
	// Bootstrapped reports whether the node belongs to a cluster.
	Bootstrapped() (bool, error)
	// Bootstrap makes the node the first of a cluster and waits until it leads.
	Bootstrap(ctx context.Context) error
	// Status tells of the node and its leader.
	Status() NodeStatus
	// Lead waits until the node leads and returns a context that ends when it
	// no longer does.
	Lead(ctx context.Context) (context.Context, error)
	// StepDown hands leadership to another node.
	StepDown(ctx context.Context) error
	// WaitApplied waits until this node has applied an index, or ctx ends.
	WaitApplied(ctx context.Context, index uint64) error
}

// NodeStatus is what a node knows of its place in the cluster.
type NodeStatus struct {
	ID            string
	Leader        bool
	LeaderID      string
	LeaderAddress string
	Term          uint64
	Applied       uint64
	Committed     uint64
	// Last is the index of the last entry in the node's log.
	Last         uint64
	LeadingSince time.Time
	Members      []Member
}

// Member is one server of the cluster's configuration.
type Member struct {
	ID      string
	Address string
	// APIAddress is where its API answers; empty if that is not known.
	APIAddress string
	Leader     bool
	Voter      bool
	// Host is what its machine is called, Version what it runs, and Seen when it
	// was last known to be there; empty if nothing is known of it.
	Host    string
	Version string
	Seen    time.Time
}

// Info is what the server was told about itself.
type Info struct {
	Version     string
	BuildDate   string
	ClusterName string
	APIAddr     string
	ClusterAddr string
	StorageType string
	// Sanitized is the configuration without anything secret.
	Sanitized map[string]any
}

// DefaultCallerBytes holds some thousand callers.
const DefaultCallerBytes = 12 << 20

// Config is what a Core is made of.
type Config struct {
	Node    Node
	Engines []*engines.Engine
	// Factors are the types of second factors of which services outside are the
	// judges.
	Factors []*engines.Factor
	Limits  mounts.Limits
	Logger  *slog.Logger
	Info    Info
	// Wrapper, if set, unseals the node without key shares.
	Wrapper seal.Wrapper
	// Retired, if set, unseals a cluster that is to be unsealed with key shares from now
	// on, until it has moved. It has no effect beside Wrapper.
	Retired seal.Wrapper
	// RawStorage allows sys/raw.
	RawStorage bool
	// Metrics returns the node's metrics as text, with its content type.
	Metrics func() (body []byte, contentType string, err error)
	// Reload is called for sys/config/reload.
	Reload func(subsystem string) error
	Audit  audit.Config
	// Peers reaches the other nodes; nil: there are none.
	Peers Peers
	// Joiner reaches clusters to join; nil: the node cannot join any.
	Joiner Joiner
	// Members changes who belongs to the cluster; nil: nothing can.
	Members members.Cluster
	// IndexWait bounds how long a request waits for the index that it requires;
	// DefaultIndexWait if 0.
	IndexWait time.Duration
	// LookEvery is how often a leader looks for what has fallen due; DefaultLookEvery if 0.
	LookEvery time.Duration
	// CallerBytes is the memory for the tokens, identities and ACLs of recent callers;
	// DefaultCallerBytes if 0.
	CallerBytes int
	// Logs, if set, are what sys/loggers and sys/monitor work on.
	Logs *logs.Hub
}

// Core is a node's core, sealed or not. It is safe for concurrent use.
//
// Lock order: mu is taken to unseal and to seal, and never while serving requests.
type Core struct {
	// Repeats are writes that were answered with an unknown outcome.
	request.Repeats

	Ceremonies *Ceremonies
	Membership *Membership
	Snapshots  *Snapshots

	cfg     Config
	log     *slog.Logger
	current atomic.Pointer[Unsealed]
	// clusterID never changes once the cluster has one.
	clusterID atomic.Pointer[string]

	mu sync.Mutex
	// unseal collects key shares. It changes under mu, and is read without: a seal may be asked for
	// long under mu, and the node tells its status meanwhile.
	unseal atomic.Pointer[seal.Ceremony]
	// unsealFor is the generation of shares that unseal collects.
	unsealFor string

	seal sealWatch

	background sync.WaitGroup
	ctx        context.Context //nolint:containedctx // ends the background work with Close
	cancel     context.CancelFunc
}

// The boot rows.
const (
	bootSeal     = "seal"
	bootKeyring  = "keyring"
	bootRoot     = "root-key"
	bootRecovery = "recovery"
	bootCluster  = "cluster"
	bootBackup   = "rekey-backup"
)

// sealRow says how the root key is kept.
type sealRow struct {
	// Type is "shamir" or the wrapper's type.
	Type       string          `json:"type"`
	Generation seal.Generation `json:"generation"`
}

// recoveryRow says how the recovery key is kept, with auto-unseal.
type recoveryRow struct {
	Generation seal.Generation `json:"generation"`
	Verifier   []byte          `json:"verifier"`
}

// clusterRow identifies the cluster.
type clusterRow struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

const sealShamir = "shamir"

// New returns the core of a node, sealed. ctx bounds its background work.
func New(ctx context.Context, cfg Config) (*Core, error) {
	if _, err := mounts.New(cfg.Engines, cfg.Limits, nil); err != nil {
		return nil, err
	}
	if err := mfa.Check(cfg.Factors); err != nil {
		return nil, err
	}
	cfg.Audit.Logger = cfg.Logger
	if err := cfg.Audit.Check(); err != nil {
		return nil, err
	}
	if cfg.IndexWait <= 0 {
		cfg.IndexWait = DefaultIndexWait
	}
	cfg.LookEvery = cmp.Or(cfg.LookEvery, DefaultLookEvery)
	cfg.CallerBytes = cmp.Or(cfg.CallerBytes, DefaultCallerBytes)
	c := &Core{cfg: cfg, log: cfg.Logger}
	c.Ceremonies, c.Membership, c.Snapshots = &Ceremonies{core: c}, &Membership{core: c}, &Snapshots{core: c}
	c.ctx, c.cancel = context.WithCancel(ctx)
	return c, nil
}

// Close seals the node and waits for its background work.
func (c *Core) Close() {
	c.cancel()
	c.lock()
	c.background.Wait()
}

// Unsealed returns the serving part, or nil while the node is sealed.
func (c *Core) Unsealed() *Unsealed { return c.current.Load() }

// Info is what the server was told about itself.
func (c *Core) Info() Info { return c.cfg.Info }

// Logs is the node's log; nil if it is not shown.
func (c *Core) Logs() *logs.Hub { return c.cfg.Logs }

// closing is closed when the node is about to stop; nil where nobody tells.
func (c *Core) closing() <-chan struct{} {
	if c.cfg.Logs == nil {
		return nil
	}
	return c.cfg.Logs.Closed()
}

// Node is the node's place in the cluster.
func (c *Core) Node() NodeStatus { return c.cfg.Node.Status() }

// Handle answers one request.
func (c *Core) Handle(ctx context.Context, in *Inbound) (*Outbound, error) {
	u := c.current.Load()
	if u == nil {
		return nil, c.notServing()
	}
	return u.Requests.Handle(ctx, in)
}

// Authorise says whether policy allows a request that is served outside the
// usual way: nil, or the error to answer. Either is on record by then.
func (c *Core) Authorise(ctx context.Context, in *Inbound) error {
	u := c.current.Load()
	if u == nil {
		return c.notServing()
	}
	return u.Requests.Authorise(ctx, in)
}

// Sudo reports whether the caller has sudo on the request's path. A bad token
// is an error; a good one without sudo is not.
func (c *Core) Sudo(ctx context.Context, in *Inbound) (bool, error) {
	u := c.current.Load()
	if u == nil {
		return false, c.notServing()
	}
	return u.Requests.Sudo(ctx, in)
}

// notServing says why the node answers no requests.
func (c *Core) notServing() error {
	if ok, err := c.Initialized(); err == nil && !ok {
		return engines.Errorf(engines.KindUnavailable, "Coffer is not initialized")
	}
	return ErrSealed()
}

// ErrSealed is the answer of a sealed node.
func ErrSealed() error { return request.ErrSealed() }

// Initialized reports whether the cluster has been initialised that the node is
// part of, or about to join.
func (c *Core) Initialized() (bool, error) {
	row, err := c.readBoot(bootSeal)
	return row != nil, err
}

// readBoot returns a boot row: this node's own or, before it has any, that of
// the cluster which it is about to join.
func (c *Core) readBoot(name string) ([]byte, error) {
	raw, err := state.ReadBoot(c.cfg.Node, name)
	if err != nil || raw != nil {
		return raw, err
	}
	if inv := c.Membership.invited.Load(); inv != nil {
		return inv.rows[name], nil
	}
	if name != bootSeal {
		return nil, nil
	}
	if status := c.cfg.Node.Status(); status.Applied < status.Last && !status.Leader {
		return nil, errBehind()
	}
	return state.ReadBoot(c.cfg.Node, name) // it may have come meanwhile
}

// errBehind is the answer of a member that has been started and has not heard from a
// leader how much of its log counts, so that it cannot tell whether it is initialised.
func errBehind() error {
	return engines.Errorf(engines.KindUnavailable, "this node does not know yet whether the cluster is initialized: it waits for a leader")
}

// boot reads a boot row as JSON; false if there is none.
func (c *Core) boot(name string, into any) (bool, error) {
	raw, err := c.readBoot(name)
	if err != nil || raw == nil {
		return false, err
	}
	return true, json.Unmarshal(raw, into)
}

// SealStatus is what sys/seal-status tells.
type SealStatus struct {
	Type             string `json:"type"`
	Initialized      bool   `json:"initialized"`
	Sealed           bool   `json:"sealed"`
	Threshold        int    `json:"t"`
	Shares           int    `json:"n"`
	Progress         int    `json:"progress"`
	Nonce            string `json:"nonce"`
	Version          string `json:"version"`
	BuildDate        string `json:"build_date"`
	Migration        bool   `json:"migration"`
	ClusterName      string `json:"cluster_name,omitempty"`
	ClusterID        string `json:"cluster_id,omitempty"`
	RecoverySeal     bool   `json:"recovery_seal"`
	RecoverySealType string `json:"recovery_seal_type,omitempty"`
	StorageType      string `json:"storage_type,omitempty"`
	// Warnings say why a node does not unseal itself, or would not after a restart.
	Warnings []string `json:"warnings,omitempty"`
}

// SealStatus tells whether the node is sealed and how far unsealing is.
func (c *Core) SealStatus() (SealStatus, error) {
	out := SealStatus{
		Type: sealShamir, Sealed: c.current.Load() == nil, StorageType: c.cfg.Info.StorageType,
		Version: c.cfg.Info.Version, BuildDate: c.cfg.Info.BuildDate,
	}
	out.Warnings = c.seal.warnings(out.Sealed)
	if c.cfg.Wrapper != nil {
		out.Type, out.RecoverySeal, out.RecoverySealType = c.cfg.Wrapper.Type(), true, sealShamir
	}
	var row sealRow
	found, err := c.boot(bootSeal, &row)
	if err != nil || !found {
		return out, err
	}
	out.Initialized, out.Type, out.Migration = true, row.Type, c.cfg.moves(&row)
	out.RecoverySeal, out.RecoverySealType = row.Type != sealShamir, ""
	if out.RecoverySeal {
		out.RecoverySealType = sealShamir
	}
	g := row.Generation
	if row.Type != sealShamir {
		var recovery recoveryRow
		if _, err := c.boot(bootRecovery, &recovery); err != nil {
			return out, err
		}
		g = recovery.Generation
	}
	out.Threshold, out.Shares = g.Threshold, g.Shares
	if !out.Sealed {
		var cluster clusterRow
		if _, err := c.boot(bootCluster, &cluster); err != nil {
			return out, err
		}
		out.ClusterID, out.ClusterName = cluster.ID, cluster.Name
		return out, nil
	}
	if shares := c.unseal.Load(); shares != nil {
		if out.Progress = shares.Progress(); out.Progress > 0 {
			out.Nonce = shares.Nonce()
		}
	}
	return out, nil
}

// StepDown hands leadership to another node.
func (c *Core) StepDown(ctx context.Context) error {
	if len(c.cfg.Node.Status().Members) == 1 {
		return engines.Invalidf("this node is the only one: there is no other to hand leadership to")
	}
	if err := c.cfg.Node.StepDown(ctx); err != nil {
		return &engines.Error{Kind: engines.KindUnavailable, Message: "leadership could not be handed over", Cause: err}
	}
	return nil
}

// Reload asks the server to read a part of its configuration again.
func (c *Core) Reload(subsystem string) error {
	if c.cfg.Reload == nil {
		return engines.Invalidf("nothing can be reloaded")
	}
	return c.cfg.Reload(subsystem)
}

// NewRequestID makes what a request's commit is known by.
func (c *Core) NewRequestID() []byte { return state.RequestID(c.cfg.Node) }

// LeaseStats are figures about leases; ok is false while the node is sealed.
func (c *Core) LeaseStats() (stats issued.Stats, ok bool) {
	u := c.current.Load()
	if u == nil {
		return stats, false
	}
	stats, err := u.issued.Stats(u.store)
	return stats, err == nil
}

// AuditStatus tells how the audit devices do, and how often none of them took
// a record. There are none while the node is sealed.
func (c *Core) AuditStatus() (devices []audit.Status, refused uint64) {
	u := c.current.Load()
	if u == nil {
		return nil, 0
	}
	return u.audit.Statuses(), u.audit.Refused()
}

// ReopenAudit makes the audit devices open their files again.
func (c *Core) ReopenAudit() {
	if u := c.current.Load(); u != nil {
		u.audit.Reopen()
	}
}
