package policies

import (
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coffer-secrets/coffer/core/policy"
	"github.com/coffer-secrets/coffer/core/state"
	"github.com/coffer-secrets/coffer/engines"
)

const (
	maxPolicyBytes = 512 << 10
	aclDir         = "acl/"
)

// Stored is one policy as written.
type Stored struct {
	Name        string    `json:"name"`
	Text        string    `json:"text"`
	Version     int64     `json:"version"`
	Modified    time.Time `json:"modified"`
	CASRequired bool      `json:"cas_required,omitempty"`
	Expiration  time.Time `json:"expiration,omitzero"`
}

// Policies reads and writes policies. It is safe for concurrent use.
type Policies struct {
	compiled atomic.Pointer[compiled]
	// filledBytes bounds the memory for the ACLs of single callers.
	filledBytes int
}

// New returns policies with nothing compiled yet. The ACLs that it keeps for single callers
// take up to so many bytes.
func New(cacheBytes int) *Policies { return &Policies{filledBytes: cacheBytes} }

func region(tx *state.Tx) *state.Region {
	return tx.Region(state.Prefix(state.Policies, state.RootNamespace))
}

// Get returns a policy, or nil if there is none of that name.
func (p *Policies) Get(tx *state.Tx, name string) (*Stored, error) {
	row, err := region(tx).Get(aclDir + name)
	if err != nil || row == nil {
		return nil, err
	}
	s := new(Stored)
	if err := json.Unmarshal(row.Value, s); err != nil {
		return nil, engines.Internal(err)
	}
	return s, nil
}

// List returns a page of the names that begin with prefix, in their order. Root is one of them,
// though nothing is stored of it.
func (p *Policies) List(tx *state.Tx, prefix string, page engines.Page) ([]string, error) {
	from := engines.Page{After: max(page.After, justBefore(prefix))}
	if page.Limit > 0 {
		from.Limit = max(page.Limit+1, 0) // one may be left out; the largest number has no next one
	}
	names, err := region(tx).List(aclDir, from)
	if err != nil {
		return nil, err
	}
	if at, _ := slices.BinarySearch(names, policy.Root); policy.Root > page.After {
		names = slices.Insert(names, at, policy.Root)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == wrappingName || !strings.HasPrefix(name, prefix) })
	if page.Limit > 0 && page.Limit < len(names) {
		names = names[:page.Limit]
	}
	return names, nil
}

// justBefore comes before all names that begin with prefix, and after all others before them:
// no text has the byte 0xff.
func justBefore(prefix string) string {
	last := len(prefix) - 1
	if last < 0 || prefix[last] == 0 {
		return ""
	}
	return prefix[:last] + string([]byte{prefix[last] - 1, 0xff})
}

// Change is what Put shall write.
type Change struct {
	Text string
	// CAS, if set, is the version that the policy must have; -1 or 0 that it
	// must not exist.
	CAS         *int64
	CASRequired *bool
	Expiration  time.Time
}

// Put writes a policy after it has been parsed.
func (p *Policies) Put(tx *state.Tx, name string, change Change) error {
	if err := checkName(name); err != nil {
		return err
	}
	if len(change.Text) > maxPolicyBytes {
		return engines.Errorf(engines.KindTooLarge, "a policy may have at most %d bytes", maxPolicyBytes)
	}
	if _, err := policy.Parse(name, change.Text); err != nil {
		return engines.Invalidf("failed to parse policy: %s", Unreadable(change.Text, err))
	}
	stored, err := p.Get(tx, name)
	if err != nil {
		return err
	}
	next := Stored{Name: name, Text: change.Text, Version: 1, Modified: tx.Now(), Expiration: change.Expiration}
	var version int64
	if stored != nil {
		version, next.CASRequired = stored.Version, stored.CASRequired
		next.Version = version + 1
	}
	if change.CASRequired != nil {
		next.CASRequired = *change.CASRequired
	}
	switch {
	case change.CAS == nil && next.CASRequired:
		return engines.Invalidf("check-and-set parameter required for this call")
	case change.CAS != nil && max(*change.CAS, 0) != version:
		return engines.Invalidf("check-and-set parameter did not match the current version")
	}
	value, err := json.Marshal(next)
	if err != nil {
		return engines.Internal(err)
	}
	return region(tx).Put(aclDir+name, value)
}

// Delete removes a policy. The default policy stays.
func (p *Policies) Delete(tx *state.Tx, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	if name == DefaultName || name == wrappingName {
		return engines.Invalidf("cannot delete %q: it is part of the system", name)
	}
	return region(tx).Delete(aclDir + name)
}

func checkName(name string) error {
	if name == policy.Root {
		return engines.Invalidf("cannot update or delete the policy %q", policy.Root)
	}
	if normal, err := policy.NormalizeName(name); err != nil || normal != name {
		return engines.Invalidf("the policy's name cannot be used: it is 1 to 128 lower-case characters without '/'")
	}
	return nil
}

// Install writes the policies that every cluster begins with.
func (p *Policies) Install(tx *state.Tx) error {
	if err := p.Put(tx, DefaultName, Change{Text: defaultPolicy}); err != nil {
		return err
	}
	return p.Put(tx, wrappingName, Change{Text: wrappingPolicy})
}
