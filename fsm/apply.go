package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/coffer-secrets/coffer/fsm/fsmpb"
)

const (
	// groupBytes is the size at which a batch is committed though entries follow.
	groupBytes = 4 << 20

	// RequestRetention is how long a request id is remembered, in cluster time.
	RequestRetention = 10 * time.Minute
	// maxRequestAhead is how far a request id may lie in the future. It bounds
	// how long a row is kept for an id from a node whose clock is wrong.
	maxRequestAhead = 24 * time.Hour
	// pruneEvery is the number of indexes between two removals of old ids.
	pruneEvery = 4096
)

// ApplyBatch applies committed entries in order and publishes the state after
// the last. Entries at or below the applied index are skipped: they are in the
// store already, and answered OK. It returns one result per entry.
//
// A failure here would make this replica differ from the others, so the store halts
// instead of returning an error.
func (s *Store) ApplyBatch(entries []Entry) []Result {
	s.applyMu.Lock()
	defer s.applyMu.Unlock()
	if s.closed {
		s.halt(ErrClosed)
	}
	results := make([]Result, len(entries))
	t := s.newTxn()
	defer func() { _ = t.close() }() // of what was committed, or is given up
	for i := range entries {
		r, err := t.apply(&entries[i])
		if err == nil && t.batch.Len()+t.pending.bytes > groupBytes {
			err = t.commit()
		}
		if err != nil {
			s.halt(fmt.Errorf("apply entry %d: %w", entries[i].Index, err))
		}
		results[i] = r
	}
	if err := t.commit(); err != nil {
		s.halt(fmt.Errorf("apply up to entry %d: %w", t.at.index, err))
	}
	s.publish()
	s.events.add(t.passing, t.at.index)
	return results
}

// txn gathers the effects of a group of entries in one batch. Changed rows are pending
// until the batch is committed, since they cannot be read back from it. A command that
// removes a prefix has an indexed batch of its own instead, which can be read.
type txn struct {
	s     *Store
	batch *pebble.Batch
	// probe reads the database as it was before the batch. It is an iterator,
	// made when it is first needed, since most of what is looked up is absent
	// and only an iterator can be told to use the filters of the last level.
	probe  *pebble.Iterator
	direct bool // the batch is indexed, and is read instead
	dirty  bool // the batch holds something
	// scratch has the pending rows and the request ids that the batch adds.
	*scratch

	// floor is the time in Unix milliseconds below which the batch removes ids.
	floor int64

	at      state
	indexed tableSet
	// watched are those watches that have pending changes.
	watched []*watch
	// passing are the events of all entries.
	passing []Event
}

type storedReply struct {
	index uint64
	reply []byte
}

func (s *Store) newTxn() *txn {
	s.scratch.shrink()
	return &txn{s: s, scratch: &s.scratch, batch: s.gen.db.NewBatch(), floor: s.requests.floor, at: s.at, indexed: s.indexed}
}

// commit writes the batch, with the state it leads to, and begins another.
func (t *txn) commit() error {
	if !t.dirty {
		return nil
	}
	t.buf = t.at.append(t.buf[:0])
	if err := t.batch.Set(stateKey(), t.buf, nil); err != nil {
		return err
	}
	if t.indexed != t.s.indexed {
		if err := t.batch.Set(indexedKey(), t.indexed[:], nil); err != nil {
			return err
		}
	}
	if err := t.keepChanges(); err != nil {
		return err
	}
	if err := t.writePending(); err != nil {
		return err
	}
	if err := t.batch.Commit(pebble.NoSync); err != nil {
		return err
	}
	t.s.requests.add(t.ids, t.floor)
	t.s.at, t.s.indexed = t.at, t.indexed
	return t.begin(false)
}

// begin replaces the batch, which was committed, by an empty one.
func (t *txn) begin(direct bool) error {
	if err := t.close(); err != nil {
		return err
	}
	t.direct, t.dirty = direct, false
	t.tidy()
	if direct {
		t.batch = t.s.gen.db.NewIndexedBatch()
	} else {
		t.batch = t.s.gen.db.NewBatch()
	}
	return nil
}

func (t *txn) close() error {
	err := t.batch.Close()
	if t.probe != nil {
		err = errors.Join(err, t.probe.Close())
		t.probe = nil
	}
	return err
}

// stored calls fn with what stands under a key, if anything does: in the
// database, or in the batch if that is indexed. The value is valid only during
// the call.
func (t *txn) stored(key []byte, fn func(value []byte) error) (found bool, err error) {
	if t.direct {
		value, closer, err := t.batch.Get(key)
		if errors.Is(err, pebble.ErrNotFound) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		return true, errors.Join(fn(value), closer.Close())
	}
	if t.probe == nil {
		if t.probe, err = t.s.gen.db.NewIter(&pebble.IterOptions{UseL6Filters: true}); err != nil {
			return false, err
		}
	}
	if !t.probe.SeekPrefixGE(key) {
		return false, t.probe.Error()
	}
	value, err := t.probe.ValueAndErr()
	if err != nil {
		return false, err
	}
	return true, fn(value)
}

// apply runs one entry. An error is fatal.
func (t *txn) apply(e *Entry) (Result, error) {
	if e.Index <= t.at.index {
		if e.Term > t.at.term {
			return Result{}, fmt.Errorf("of term %d lies below the applied index %d of term %d: this store is of another history",
				e.Term, t.at.index, t.at.term)
		}
		return Result{Code: OK, Index: e.Index}, nil
	}
	if e.Term < t.at.term {
		return Result{}, fmt.Errorf("term %d after term %d", e.Term, t.at.term)
	}
	if len(e.Data) == 0 {
		return Result{Code: OK, Index: e.Index}, t.advance(e, 0)
	}
	if len(e.Data) > MaxCommandBytes {
		return Result{Code: Invalid, Index: e.Index}, t.advance(e, 0)
	}
	cmd, err := t.decoder.decode(e.Data)
	if err != nil {
		return Result{}, err
	}
	t.s.speak(cmd.GetVersion())
	if Validate(cmd) != nil {
		return Result{Code: Invalid, Index: e.Index}, t.advance(e, 0)
	}
	if removesPrefix(cmd) {
		return t.applyAlone(e, cmd)
	}
	return t.applyCommand(e, cmd)
}

// applyAlone gives a command a batch of its own that can be read back.
func (t *txn) applyAlone(e *Entry, cmd *fsmpb.Command) (Result, error) {
	if err := t.commit(); err != nil {
		return Result{}, err
	}
	if err := t.begin(true); err != nil {
		return Result{}, err
	}
	r, err := t.applyCommand(e, cmd)
	if err != nil {
		return r, err
	}
	return r, t.commit()
}

func (t *txn) applyCommand(e *Entry, cmd *fsmpb.Command) (Result, error) {
	if err := t.advance(e, cmd.GetTime()); err != nil {
		return Result{}, err
	}
	id := cmd.GetRequestId()
	if len(id) > 0 {
		if r, done, err := t.remembered(id); err != nil || done {
			return r.at(e), err
		}
	}
	if fence := cmd.GetFenceTerm(); fence != 0 && fence != e.Term {
		return Result{Code: StaleTerm, Index: e.Index}, nil
	}
	for i, c := range cmd.GetChecks() {
		ok, err := t.holds(c)
		if err != nil {
			return Result{}, err
		}
		if !ok {
			return Result{Code: Conflict, Index: e.Index, Failed: i}, nil
		}
	}
	for _, w := range cmd.GetWrites() {
		if err := t.write(w); err != nil {
			return Result{}, err
		}
	}
	if len(id) > 0 {
		if err := t.remember(id, cmd.GetReply()); err != nil {
			return Result{}, err
		}
	}
	return Result{Code: OK, Index: e.Index}, nil
}

// advance moves to an entry and, if it is later, to its time. Now and then it
// removes old request ids: when, depends on nothing but the indexes, so that
// it is the same however entries are grouped.
func (t *txn) advance(e *Entry, at int64) error {
	due := e.Index/pruneEvery != t.at.index/pruneEvery
	t.at.index, t.at.term = e.Index, e.Term
	t.at.time = max(t.at.time, at)
	t.dirty = true
	if due {
		return t.prune()
	}
	return nil
}

// at fills the index of a result that has none of its own.
func (r Result) at(e *Entry) Result {
	if r.Index == 0 {
		r.Index = e.Index
	}
	return r
}

// remembered looks a request id up; done if that settles the command.
func (t *txn) remembered(id []byte) (r Result, done bool, err error) {
	ms := requestTime(id)
	if ms >= t.floor {
		prior, ok := t.requests[requestID(id)]
		known := ok
		if !known {
			prior, ok, known = t.s.requests.find(id, ms)
		}
		if !known {
			if prior, ok, err = t.readRequest(id); err != nil {
				return Result{}, false, err
			}
		}
		if ok {
			return Result{Code: Duplicate, Index: prior.index, Reply: prior.reply}, true, nil
		}
	}
	switch {
	case ms < tooEarly(t.at.time):
		return Result{Code: TooOld}, true, nil
	case ms > t.at.time/int64(time.Millisecond)+maxRequestAhead.Milliseconds():
		return Result{Code: Invalid}, true, nil
	}
	return Result{}, false, nil
}

// prune removes the ids that are no longer remembered.
func (t *txn) prune() error {
	floor := tooEarly(t.at.time)
	if floor <= 0 {
		return nil
	}
	t.floor = floor
	t.s.gen.layout.floor.Store(floor)
	return t.batch.DeleteRange([]byte{spaceRequest}, requestsFrom(floor), nil)
}

func (t *txn) readRequest(id []byte) (storedReply, bool, error) {
	t.buf = appendRequestKey(t.buf[:0], id)
	var prior storedReply
	found, err := t.stored(t.buf, func(value []byte) (err error) {
		prior, err = parseReply(value)
		prior.reply = bytes.Clone(prior.reply)
		return err
	})
	return prior, found, err
}

func (t *txn) remember(id, reply []byte) error {
	prior := storedReply{index: t.at.index, reply: reply}
	t.requests[requestID(id)] = prior
	t.ids = append(t.ids, storedID{requestID(id), prior})
	t.buf = prior.append(appendRequestKey(t.buf[:0], id))
	return t.batch.Set(t.buf[:1+len(id)], t.buf[1+len(id):], nil)
}

func (p storedReply) append(dst []byte) []byte {
	return append(binary.BigEndian.AppendUint64(dst, p.index), p.reply...)
}

func parseReply(b []byte) (storedReply, error) {
	if len(b) < 8 {
		return storedReply{}, errors.New("malformed request row")
	}
	return storedReply{index: binary.BigEndian.Uint64(b), reply: b[8:]}, nil
}

// holds evaluates a check.
func (t *txn) holds(c *fsmpb.Check) (bool, error) {
	row, ok, err := t.lookup(c.GetKey())
	if err != nil {
		return false, err
	}
	if c.GetKind() == fsmpb.Check_EXISTS {
		return ok, nil
	}
	return row.Version == c.GetVersion(), nil
}

// lookup returns a row as the entries before left it; its value may be missing. The
// version of an absent row is 0.
func (t *txn) lookup(key []byte) (Row, bool, error) {
	if row, known := t.known(key); known {
		return row, row.Version != 0, nil
	}
	var row Row
	// Commands rest on the same few rows, which a node that serves no reads would
	// otherwise search for in every batch.
	keep := !t.direct
	found, err := t.stored(key, func(value []byte) (err error) {
		if row, err = parseRow(value); len(value) > maxKeptBytes {
			row.Value, keep = nil, false
		}
		row = row.clone()
		return err
	})
	if err == nil && keep {
		t.s.gen.rows.keep(string(key), row, found, t.s.at.index)
	}
	return row, found, err
}

func (t *txn) write(w *fsmpb.Write) error {
	key := w.GetKey()
	t.s.tables[key[0]] = t.at.index
	if err := t.watch(w); err != nil {
		return err
	}
	switch w.GetOp() {
	case fsmpb.Write_PUT:
		t.pass(key, w.GetValue())
		return t.put(key, Row{Version: t.at.index, Expiry: w.GetExpiry(), Owner: w.GetOwner(), Value: w.GetValue()})
	case fsmpb.Write_DELETE:
		return t.delete(key)
	case fsmpb.Write_DELETE_PREFIX:
		return t.deletePrefix(key)
	default:
		return fmt.Errorf("%w: operation %d", errUnknown, w.GetOp())
	}
}

func (t *txn) put(key []byte, row Row) error {
	if err := t.unindex(key); err != nil {
		return err
	}
	if row.indexed() {
		t.indexed.add(key[0])
	}
	if err := t.eachIndexKey(key, row, t.setEmpty); err != nil {
		return err
	}
	return t.change(key, row)
}

func (t *txn) delete(key []byte) error {
	if err := t.unindex(key); err != nil {
		return err
	}
	return t.change(key, Row{})
}

// deletePrefix removes the rows whose key has the prefix, with their entries
// in the indexes. It runs in a batch that can be read back.
func (t *txn) deletePrefix(prefix []byte) error {
	end := prefixEnd(prefix)
	if t.indexed.has(prefix[0]) {
		if err := t.unindexRange(prefix, end); err != nil {
			return err
		}
	}
	return t.batch.DeleteRange(prefix, end, nil)
}

func (t *txn) unindexRange(start, end []byte) error {
	it, err := t.batch.NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		b, err := it.ValueAndErr()
		if err != nil {
			return errors.Join(err, it.Close())
		}
		row, err := parseRow(b)
		if err == nil {
			err = t.eachIndexKey(it.Key(), row, t.deleteKey)
		}
		if err != nil {
			return errors.Join(err, it.Close())
		}
	}
	return errors.Join(it.Error(), it.Close())
}

// unindex removes the entries that a row has in the indexes. A table that
// never had any needs no look at the row.
func (t *txn) unindex(key []byte) error {
	if !t.indexed.has(key[0]) {
		return nil
	}
	old, ok, err := t.lookup(key)
	if err != nil || !ok {
		return err
	}
	return t.eachIndexKey(key, old, t.deleteKey)
}

// eachIndexKey calls fn with the place of a row in each index that has it.
func (t *txn) eachIndexKey(key []byte, row Row, fn func([]byte) error) error {
	if row.Expiry != 0 {
		t.buf = appendExpiryKey(t.buf[:0], row.Expiry, key)
		if err := fn(t.buf); err != nil {
			return err
		}
	}
	if len(row.Owner) > 0 {
		t.buf = appendOwnerKey(t.buf[:0], row.Owner, key)
		return fn(t.buf)
	}
	return nil
}

func (t *txn) setEmpty(key []byte) error  { return t.batch.Set(key, nil, nil) }
func (t *txn) deleteKey(key []byte) error { return t.batch.Delete(key, nil) }

func removesPrefix(cmd *fsmpb.Command) bool {
	for _, w := range cmd.GetWrites() {
		if w.GetOp() == fsmpb.Write_DELETE_PREFIX {
			return true
		}
	}
	return false
}
