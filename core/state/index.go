package state

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"

	"github.com/coffer-secrets/coffer/core/state/pages"
	"github.com/coffer-secrets/coffer/engines"
	"github.com/coffer-secrets/coffer/fsm"
	"github.com/coffer-secrets/coffer/fsm/fsmpb"
)

// The rows of a folder's index stand below the table Indexes, the folder's own key and
// ownMark. Below a folder's key there are only components of directories otherwise,
// which do not begin so. One more row, under fsm.WatchKey, has every node keep what
// changes in the folder, and says up to which index the others have it.
const (
	ownMark = 0

	headKind = 'h' // head
	nodeKind = 'n' // id -> pages.Node; 0 is the root
	pageKind = 'p' // id -> pages.Encode
	partKind = 'c' // id -> pages.EncodeChanges

	rootID = 0
)

// maxIndexed is the longest key of a folder that can have an index: that of a row of it
// is longer.
const maxIndexed = fsm.MaxKeyBytes - 16

var (
	// errNoIndex is an index that is not as it has to be.
	errNoIndex = errors.New("state: a folder's index is damaged")
	// errGap is an index of which it is not known what has changed since.
	errGap = errors.New("state: changes of a folder were not kept")
)

// head is what an index says of itself.
type head struct {
	// Next is an id that nothing has had.
	Next uint32 `json:"next"`
	// Pages is how many there are.
	Pages int `json:"pages"`
	// Building says that names behind After are missing.
	Building bool   `json:"building,omitempty"`
	After    []byte `json:"after,omitempty"`
	// Parts are changes that the pages do not have, the oldest first. Settling of them
	// are on their way into pages, which have them up to Settled.
	Parts    []part `json:"parts,omitempty"`
	Settling int    `json:"settling,omitempty"`
	Settled  []byte `json:"settled,omitempty"`
}

// part is a row of changes, which is never written again.
type part struct {
	ID    uint32 `json:"id"`
	Names int    `json:"names"`
}

func (h *head) newID() uint32 {
	h.Next++
	return h.Next - 1
}

// indexes is what a store knows of them.
type indexes struct {
	nodes  *Cache[*pages.Node]
	parts  *Cache[[]pages.Change]
	wanted wanted
	// kept is the index of the state when there was nothing left to do. It belongs to
	// KeepIndexes.
	kept uint64
}

const nodeCacheBytes, partCacheBytes = 8 << 20, 4 << 20

func newIndexes() indexes {
	return indexes{nodes: NewCache[*pages.Node](nodeCacheBytes), parts: NewCache[[]pages.Change](partCacheBytes)}
}

// index is the order of the names of one folder, as a transaction sees it.
type index struct {
	tx     *Tx
	folder []byte
}

func (x *index) own() []byte { return slices.Concat([]byte{byte(Indexes)}, x.folder, []byte{ownMark}) }

func (x *index) key(kind byte, id uint32) []byte {
	return binary.BigEndian.AppendUint32(append(x.own(), kind), id)
}

// since returns the index of the state up to which the index has all changes; ok is
// false for a folder without one.
func (x *index) since() (at uint64, ok bool, err error) {
	row, ok, err := x.tx.view.Get(fsm.WatchKey(x.folder))
	if err != nil || !ok || len(row.Value) != 8 {
		return 0, false, err
	}
	return binary.BigEndian.Uint64(row.Value), true, nil
}

func (x *index) putSince(at uint64) error {
	return x.tx.add(write{op: fsmpb.Write_PUT, key: fsm.WatchKey(x.folder), value: binary.BigEndian.AppendUint64(nil, at), plain: true})
}

// drop removes the index.
func (x *index) drop() error {
	return errors.Join(x.tx.DeletePrefix(x.own()), x.tx.Delete(fsm.WatchKey(x.folder)))
}

// head returns nil if the folder has no index.
func (x *index) head() (*head, error) {
	row, err := x.tx.Get(x.key(headKind, 0))
	if err != nil || row == nil {
		return nil, err
	}
	h := new(head)
	if err := json.Unmarshal(row.Value, h); err != nil {
		return nil, errNoIndex
	}
	return h, nil
}

func (x *index) putHead(h *head) error {
	value, err := json.Marshal(h)
	if err != nil {
		return engines.Internal(err)
	}
	return x.tx.Put(x.key(headKind, 0), value, PutOptions{})
}

// node returns a node, which is shared and must not be changed.
func (x *index) node(id uint32) (*pages.Node, error) {
	n, err := x.tx.store.indexes.nodes.Get(x.tx, x.key(nodeKind, id), func(row *Row) (*pages.Node, error) {
		return pages.DecodeNode(row.Value)
	})
	if err == nil && n == nil {
		err = errNoIndex
	}
	return n, err
}

// part returns changes, which are shared and must not be changed.
func (x *index) part(id uint32) ([]pages.Change, error) {
	changes, err := x.tx.store.indexes.parts.Get(x.tx, x.key(partKind, id), func(row *Row) ([]pages.Change, error) {
		return pages.DecodeChanges(row.Value)
	})
	if err == nil && len(changes) == 0 {
		err = errNoIndex
	}
	return changes, err
}

func (x *index) page(id uint32) ([]string, error) {
	row, err := x.tx.Get(x.key(pageKind, id))
	if err != nil {
		return nil, err
	}
	if row == nil {
		return nil, errNoIndex
	}
	return pages.Decode(row.Value)
}

func damaged(err error) bool {
	return errors.Is(err, errNoIndex) || errors.Is(err, errGap) || errors.Is(err, pages.ErrMalformed)
}
