package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/coffer-secrets/coffer/fsm/fsmpb"
)

// IndexTable is the table in which a row under WatchKey asks to keep which keys below
// a prefix come and go. What is kept belongs to the replica and not to the state: it
// is in no snapshot and no checksum, and releases that do not know of it do without.
const IndexTable = 'j'

// Within IndexTable, watchMark begins the key of a row that watches. Its value is the
// index, in 8 bytes, up to which changes are needed no more.
const watchMark = 0x01

// maxChanges is how many changes are kept for a prefix. If they are needed for so long,
// all that is known in the end is that there were many.
const maxChanges = 1 << 17

// minPruned is from how many changes on those are removed that are needed no more.
const minPruned = 1 << 14

// errChanges is a row of changes that this package has not written.
var errChanges = errors.New("malformed changes")

// WatchKey is the key of the row that watches a prefix.
func WatchKey(prefix []byte) []byte {
	return slices.Concat([]byte{IndexTable, watchMark}, prefix)
}

// watch is a prefix that is watched.
type watch struct {
	prefix []byte
	// pending are the changes of the batch that is being made: for each what follows the
	// prefix in the key, after twice its length and 1 for a put. Nothing follows it where
	// all may have changed.
	pending []byte
	// kept is about how many changes there are.
	kept int
}

// watches are all of them. They belong to who applies.
type watches struct {
	all      []*watch
	byPrefix map[string]*watch
	lengths  []int // of the prefixes, each once
}

func (ws *watches) add(prefix []byte) {
	w := &watch{prefix: bytes.Clone(prefix)}
	if ws.byPrefix == nil {
		ws.byPrefix = make(map[string]*watch)
	}
	ws.byPrefix[string(prefix)] = w
	ws.all = append(ws.all, w)
	if !slices.Contains(ws.lengths, len(prefix)) {
		ws.lengths = append(ws.lengths, len(prefix))
	}
}

func (ws *watches) remove(w *watch) {
	delete(ws.byPrefix, string(w.prefix))
	ws.all = slices.DeleteFunc(ws.all, func(other *watch) bool { return other == w })
	ws.lengths = ws.lengths[:0]
	for _, other := range ws.all {
		if !slices.Contains(ws.lengths, len(other.prefix)) {
			ws.lengths = append(ws.lengths, len(other.prefix))
		}
	}
}

// changesKey is the row of the changes below a prefix that the batch up to an index made.
func changesKey(prefix []byte, index uint64) []byte {
	key := binary.BigEndian.AppendUint16([]byte{spaceMeta, metaChanges}, uint16(len(prefix)))
	return binary.BigEndian.AppendUint64(append(key, prefix...), index)
}

// loadWatches reads what is watched. Where another release has applied entries, or the
// state came as a snapshot, nobody has kept what has changed.
func (s *Store) loadWatches(db *pebble.DB, at state) (watches, error) {
	var ws watches
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: []byte{IndexTable, watchMark}, UpperBound: []byte{IndexTable, watchMark + 1}})
	if err != nil {
		return ws, err
	}
	for ok := it.First(); ok; ok = it.Next() {
		ws.add(it.Key()[2:])
	}
	if err := errors.Join(it.Error(), it.Close()); err != nil || len(ws.all) == 0 {
		return ws, err
	}
	b, closer, err := db.Get(watchedKey())
	if err == nil {
		kept := bytes.Equal(b, binary.BigEndian.AppendUint64(nil, at.index))
		if err := closer.Close(); err != nil || kept {
			return ws, err
		}
	} else if !errors.Is(err, pebble.ErrNotFound) {
		return ws, err
	}
	batch := db.NewBatch()
	for _, w := range ws.all {
		if err := batch.Set(changesKey(w.prefix, at.index), []byte{0}, nil); err != nil {
			return ws, errors.Join(err, batch.Close())
		}
	}
	err = batch.Set(watchedKey(), binary.BigEndian.AppendUint64(nil, at.index), nil)
	if err == nil {
		err = batch.Commit(pebble.NoSync)
	}
	return ws, errors.Join(err, batch.Close())
}

// watch notes what a write changes below watched prefixes, before it is applied.
func (t *txn) watch(w *fsmpb.Write) error {
	ws, key := &t.s.watches, w.GetKey()
	if key[0] == IndexTable {
		return t.rewatch(w)
	}
	if len(ws.all) == 0 {
		return nil
	}
	if w.GetOp() == fsmpb.Write_DELETE_PREFIX {
		for _, one := range ws.all {
			if bytes.HasPrefix(one.prefix, key) {
				t.changed(one, nil, false)
			} else if bytes.HasPrefix(key, one.prefix) {
				t.changed(one, key[len(one.prefix):], false)
			}
		}
		return nil
	}
	for _, n := range ws.lengths {
		if len(key) <= n {
			continue
		}
		one := ws.byPrefix[string(key[:n])]
		if one == nil {
			continue
		}
		put := w.GetOp() == fsmpb.Write_PUT
		if row, _ := t.known(key); put && row.Version != 0 {
			return nil // it was there
		}
		t.changed(one, key[n:], put)
	}
	return nil
}

func (t *txn) changed(w *watch, rest []byte, put bool) {
	if len(w.pending) == 0 {
		t.watched = append(t.watched, w)
	}
	head := uint64(len(rest)) << 1
	if put {
		head |= 1
	}
	w.pending = append(binary.AppendUvarint(w.pending, head), rest...)
	w.kept++
}

// rewatch follows the rows that say what is watched.
func (t *txn) rewatch(w *fsmpb.Write) error {
	ws, key := &t.s.watches, w.GetKey()
	if w.GetOp() == fsmpb.Write_DELETE_PREFIX {
		for _, one := range slices.Clone(ws.all) {
			if bytes.HasPrefix(WatchKey(one.prefix), key) {
				if err := t.unwatch(one); err != nil {
					return err
				}
			}
		}
		return nil
	}
	if len(key) < 3 || key[1] != watchMark {
		return nil
	}
	one := ws.byPrefix[string(key[2:])]
	switch {
	case one == nil && w.GetOp() == fsmpb.Write_PUT:
		ws.add(key[2:])
		return nil
	case one == nil:
		return nil
	case w.GetOp() == fsmpb.Write_DELETE:
		return t.unwatch(one)
	case len(w.GetValue()) != 8:
		return nil
	}
	if one.kept < minPruned {
		return nil // a range that is removed makes every look at the store a little slower
	}
	one.kept = 0 // or a few
	return t.batch.DeleteRange(changesKey(one.prefix, 0), changesKey(one.prefix, binary.BigEndian.Uint64(w.GetValue())+1), nil)
}

func (t *txn) unwatch(w *watch) error {
	t.s.watches.remove(w)
	return t.batch.DeleteRange(changesKey(w.prefix, 0), changesKey(w.prefix, 1<<64-1), nil)
}

// keepChanges adds what was noted to the batch.
func (t *txn) keepChanges() error {
	for _, w := range t.watched {
		if w.kept > maxChanges {
			if err := t.batch.DeleteRange(changesKey(w.prefix, 0), changesKey(w.prefix, t.at.index), nil); err != nil {
				return err
			}
			w.pending, w.kept = append(w.pending[:0], 0), 1
		}
		if err := t.batch.Set(changesKey(w.prefix, t.at.index), w.pending, nil); err != nil {
			return err
		}
		w.pending = w.pending[:0]
	}
	t.watched = t.watched[:0]
	if len(t.s.watches.all) == 0 {
		return nil
	}
	return t.batch.Set(watchedKey(), binary.BigEndian.AppendUint64(nil, t.at.index), nil)
}

// Change is a key that was put or, if Put is false, removed, or a prefix of keys that
// were.
type Change struct {
	// Index is at or behind that of the entry.
	Index uint64
	// Rest is what follows the watched prefix. If it is empty, anything may have changed.
	Rest []byte
	Put  bool
}

// Changes calls fn with what has changed below a watched prefix behind an index, in the
// order of the entries, until it returns false. Some changes may be older, and a put may
// be of a key that was there. A change is valid only during the call.
func (v *View) Changes(prefix []byte, after uint64, fn func(c Change) bool) (err error) {
	it, err := v.v.snap.NewIter(&pebble.IterOptions{LowerBound: changesKey(prefix, after+1), UpperBound: changesKey(prefix, 1<<64-1)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		b, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		index := binary.BigEndian.Uint64(it.Key()[len(it.Key())-8:])
		for len(b) > 0 {
			n, size := binary.Uvarint(b)
			if size <= 0 || n>>1 > uint64(len(b)-size) {
				return errChanges
			}
			end := size + int(n>>1)
			if !fn(Change{Index: index, Rest: b[size:end], Put: n&1 == 1}) {
				return nil
			}
			b = b[end:]
		}
	}
	return it.Error()
}
