package core

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/coffer-secrets/coffer/core/audit"
	"github.com/coffer-secrets/coffer/core/identity"
	"github.com/coffer-secrets/coffer/core/identity/oidc"
	"github.com/coffer-secrets/coffer/core/leases"
	"github.com/coffer-secrets/coffer/core/leases/issued"
	"github.com/coffer-secrets/coffer/core/mfa"
	"github.com/coffer-secrets/coffer/core/migrations"
	"github.com/coffer-secrets/coffer/core/mounts"
	"github.com/coffer-secrets/coffer/core/policies"
	"github.com/coffer-secrets/coffer/core/policy"
	"github.com/coffer-secrets/coffer/core/quotas"
	"github.com/coffer-secrets/coffer/core/request"
	"github.com/coffer-secrets/coffer/core/search"
	"github.com/coffer-secrets/coffer/core/state"
	"github.com/coffer-secrets/coffer/core/system"
	"github.com/coffer-secrets/coffer/core/tokens"
	"github.com/coffer-secrets/coffer/core/wrapping"
	"github.com/coffer-secrets/coffer/engines"
	"github.com/coffer-secrets/coffer/seal"
)

// Unsealed is a node that holds the keyring and serves. It is complete when it
// is made.
type Unsealed struct {
	core     *Core
	log      *slog.Logger
	barrier  *seal.Barrier
	keys     *keyHolder
	store    *state.Store
	mounts   *mounts.Mounts
	tokens   *tokens.Tokens
	issued   *issued.Issued
	policies *policies.Policies
	identity *identity.Identity
	mfa      *mfa.MFA
	oidc     *oidc.OIDC
	audit    *audit.Broker
	quotas   *quotas.Quotas
	// migrations take static secrets to dynamic ones.
	migrations *migrations.Migrations
	// Requests answers them.
	Requests *request.Handler
	cluster  ownCluster

	work
}

// work is what a node does in the background.
type work struct {
	done   context.CancelFunc
	ctx    context.Context //nolint:containedctx // ends the background work with close
	worker sync.WaitGroup
	// waiting wakes the scheduler.
	waiting chan struct{}
	// expireNext is before when nothing is looked for that is over, and versionNoted says
	// that the version is known to the cluster. They belong to lead.
	expireNext   time.Time
	versionNoted bool
}

// Labels of what is derived from the keyring.
const (
	labelTokenIDs = "coffer/v1/token-ids" // #nosec G101 -- names a purpose
	labelAudit    = "coffer/v1/audit"
	labelMarks    = "coffer/v1/marks"
)

func newUnsealed(c *Core, keyring *seal.Keyring) (*Unsealed, error) {
	barrier, err := seal.NewBarrier(keyring)
	if err != nil {
		return nil, engines.Internal(err)
	}
	u := &Unsealed{core: c, log: c.log, barrier: barrier}
	u.ctx, u.done = context.WithCancel(c.ctx)
	u.waiting = make(chan struct{}, 1)
	u.keys = &keyHolder{
		core: c, log: c.log, barrier: barrier, ctx: u.ctx, missing: make(chan struct{}, 1),
		restored: func() { c.background.Go(func() { c.Snapshots.followRestore(u, earlier) }) },
	}
	u.store = state.Following(state.New(c.cfg.Node, barrier), u.keys.followKeyring)
	u.keys.store = u.store
	// The devices write what is under way when the node is sealed.
	u.audit = audit.New(context.WithoutCancel(c.ctx), c.cfg.Audit, keyring.Derive(labelAudit, 32))
	mounted := func() *mounts.Mounts { return u.mounts }
	u.quotas = quotas.New(mounted)
	u.tokens = tokens.New(barrier, keyring.Derive(labelTokenIDs, 32), tokens.Deps{
		CacheBytes: c.cfg.CallerBytes / 10 * 4, Cubbyhole: u.emptyCubbyhole, Ways: u.way, Count: u.quotas.Take, Free: quotas.Free,
		Gone: func(tx *state.Tx, key []byte) error { return u.issued.Gone(tx, key) },
	})
	// A caller's ACL is made in a tenth of the time that reading its identity takes.
	u.policies, u.identity = policies.New(c.cfg.CallerBytes/10), identity.New(c.cfg.CallerBytes/10*5)
	list := append([]*engines.Engine{tokens.Engine(u.tokens, u.policies.Missing, u.identity)}, c.cfg.Engines...)
	u.issued = issued.New(issued.Deps{Mounts: mounted, Tokens: u.tokens, Entity: identity.EntityUsable, Log: u.log, MarkKey: keyring.Derive(labelMarks, 32), Count: u.quotas.Take, Free: quotas.Free, LookEvery: u.core.cfg.LookEvery})
	u.mfa = mfa.New(mfa.Deps{Mounts: mounted, Identity: u.identity, Factors: c.cfg.Factors})
	u.oidc = oidc.New(oidc.Deps{Identity: u.identity, APIAddr: c.cfg.Info.APIAddr})
	list = append(list, identity.Engine(identity.Deps{
		Mounts: mounted, Routes: slices.Concat(u.mfa.Routes(), u.oidc.Routes()), Gone: u.entityGone,
	}))
	wraps := wrapping.New(u.tokens)
	u.migrations = migrations.New(migrations.Deps{
		Mounts: mounted, Held: u.issued.Held, Mixed: u.mixed, ACL: func(tx *state.Tx, t *tokens.Token) (*policy.ACL, error) { return u.Requests.ACL(tx, t) },
	})
	u.Requests = request.New(request.Deps{
		Log: u.log, Store: u.store, Mounts: mounted, Tokens: u.tokens, Issued: u.issued, Policies: u.policies, Identity: u.identity,
		MFA: u.mfa, Wrapping: wraps, Audit: u.audit, Quotas: u.quotas, Migrations: u.migrations, NewID: c.NewRequestID, Closing: c.closing(), WhileLeading: u.whileLeading, Waits: u.wakeScheduler,
	})
	if u.cluster, err = u.newOwnCluster(keyring); err != nil {
		u.audit.Close()
		barrier.Close()
		return nil, engines.Internal(err)
	}
	list = append(list, system.New(system.Deps{
		Mounts: mounted, Tokens: u.tokens, Policies: u.policies, ACL: u.Requests.ACL, Held: u.Requests.Held,
		Wrapping: wraps, Control: control{u}, RawStorage: c.cfg.RawStorage, Metrics: c.cfg.Metrics, Audit: u.audit,
		Leases: leases.New(u.tokens.Leases(), u.issued), Issued: u.issued, Logs: c.cfg.Logs, RotateRoot: u.keys.rotateRoot,
		Routes: slices.Concat(u.mfa.SystemRoutes(), u.Requests.Routes(), u.issued.Routes(), u.quotas.Routes(mounted), u.cluster.pilot.Routes(), u.migrations.Routes(),
			search.Routes(search.Deps{Mounts: mounted, ACL: u.Requests.ACL, Barrier: barrier})),
	}))
	if u.mounts, err = mounts.New(list, c.cfg.Limits, u.vouch); err != nil {
		u.audit.Close()
		barrier.Close()
		return nil, engines.Internal(err)
	}
	return u, nil
}

// vouch gives what makes tokens by which others know a mount.
func (u *Unsealed) vouch(class engines.Class, accessor string) func(ctx context.Context, audience string, ttl time.Duration) (string, error) {
	return func(ctx context.Context, audience string, ttl time.Duration) (string, error) {
		return u.oidc.MountToken(ctx, u.store, oidc.MountClaims{Class: class, Accessor: accessor, Audience: audience, TTL: ttl})
	}
}

// entityGone passes on, or ends, what an entity leaves.
func (u *Unsealed) entityGone(tx *state.Tx, id, into string) error {
	return errors.Join(mfa.Gone(tx, id, into), u.issued.EntityGone(tx, id, into))
}

// start begins the background work and keeps a copy of the root key, which
// changes of the keyring need.
func (u *Unsealed) start(rootKey []byte) {
	u.keys.root = bytes.Clone(rootKey)
	u.shareRates()
	u.keys.countAhead()
	u.worker.Go(u.lead)
	u.worker.Go(u.follow)
	if u.core.cfg.Peers != nil {
		u.worker.Go(u.keys.followRootKey)
	}
	if u.core.cfg.Wrapper != nil {
		if _, ok := u.core.cfg.Wrapper.(seal.Keeper); !ok {
			u.core.seal.next = u.store.Now().Add(sealEvery) // it has just unsealed the node
		}
		u.worker.Go(func() { u.every(u.ctx, u.watchSeal) })
	}
}

// close stops the background work and forgets the keys. Requests under way
// fail from here on.
func (u *Unsealed) close() {
	u.done()
	u.worker.Wait()
	u.audit.Close()
	u.barrier.Close()
	u.keys.forget()
}

// emptyCubbyhole removes what a token stored for itself.
func (u *Unsealed) emptyCubbyhole(tx *state.Tx, tokenKey string) error {
	router, err := u.mounts.Router(tx)
	if err != nil {
		return err
	}
	m, ok := router.Get("cubbyhole/")
	if !ok {
		return nil
	}
	storage := m.Storage(tx)
	errFound := errors.New("found")
	err = storage.Walk(tokenKey+"/", func(string) error { return errFound })
	if errors.Is(err, errFound) {
		return storage.DeletePrefix(tokenKey + "/")
	}
	return err
}

// way finds an auth method for the tokens that it made.
func (u *Unsealed) way(tx *state.Tx, accessor string) (*tokens.Way, error) {
	router, err := u.mounts.Router(tx)
	if err != nil {
		return nil, err
	}
	m, ok := router.ByAccessor(accessor)
	if !ok || m.Class != engines.ClassAuth {
		return nil, nil
	}
	way := &tokens.Way{Mount: m.Info, Storage: m.Storage(tx)}
	if m.Engine != nil {
		way.Renew = m.Engine.Renew
	}
	return way, nil
}

// populate writes all that a new cluster begins with, in one transaction.
func (u *Unsealed) populate(ctx context.Context, rows map[string][]byte, rootToken string, result *InitResult) error {
	_, err := u.store.Update(ctx, func(tx *state.Tx) error {
		if err := putBoot(tx, rows); err != nil {
			return err
		}
		for _, m := range []struct {
			class                  engines.Class
			typ, path, description string
		}{
			{engines.ClassSystem, "system", "sys/", "system endpoints used for control, policy and debugging"},
			{engines.ClassSystem, "identity", "identity/", "identity store"},
			{engines.ClassSecret, "cubbyhole", "cubbyhole/", "per-token private secret storage"},
			{engines.ClassAuth, "token", "auth/token/", "token based credentials"},
		} {
			entry := mounts.NewEntry(m.class, m.typ, m.path)
			entry.Description = m.description
			entry.Local = m.typ == "cubbyhole"
			if err := u.mounts.Install(ctx, tx, entry); err != nil {
				return err
			}
		}
		if err := u.policies.Install(tx); err != nil {
			return err
		}
		if err := system.NoteVersion(tx, u.core.cfg.Info.Version, u.core.cfg.Info.BuildDate); err != nil {
			return err
		}
		var err error
		result.RootToken, err = u.rootToken(tx, rootToken)
		return err
	})
	return err
}

// rootToken makes a token with the root policy that does not end. id is its
// id, or empty for a fresh one.
func (u *Unsealed) rootToken(tx *state.Tx, id string) (string, error) {
	t := &tokens.Token{
		Type: tokens.Service, Policies: []string{tokens.RootPolicy}, Path: "auth/token/root", DisplayName: "root",
		Times: tokens.Times{Created: tx.Now()},
	}
	if id != "" {
		return u.tokens.IssueAs(tx, t, id)
	}
	return u.tokens.Issue(tx, t)
}

// PageHeaders returns the headers that pages carry beside their own.
func (u *Unsealed) PageHeaders() (headers map[string][]string, err error) {
	err = u.store.Local(func(tx *state.Tx) error {
		headers, err = system.ReadHeaders(tx)
		return err
	})
	return headers, err
}

// CORS returns which web pages may call the API.
func (u *Unsealed) CORS() (settings system.CORS, err error) {
	err = u.store.Local(func(tx *state.Tx) error {
		settings, err = system.ReadCORS(tx)
		return err
	})
	return settings, err
}
