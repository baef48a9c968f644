package fsm

// scratch is what groups of entries use one after the other: they are applied by one goroutine.
type scratch struct {
	pending pendingRows
	// ids are the request ids that the batch adds, in order, and requests their replies.
	ids      []storedID
	requests map[requestID]storedReply
	decoder  decoder
	buf      []byte
}

// mostScratch bounds what is kept of a large group, in rows; mostScratchBytes in bytes.
const (
	mostScratch      = 4096
	mostScratchBytes = 64 << 10
)

// shrink prepares it for a group of entries, and lets go of what a large group has left.
func (s *scratch) shrink() {
	rows := max(cap(s.pending.rows), cap(s.decoder.checks), cap(s.decoder.writes))
	if s.requests == nil || rows > mostScratch || cap(s.buf) > mostScratchBytes {
		*s = scratch{pending: pendingRows{at: make(map[string]int)}, requests: make(map[requestID]storedReply)}
	}
}

// tidy empties it for the next batch. The command that is being applied stays valid.
func (s *scratch) tidy() {
	clear(s.pending.at)
	clear(s.requests)
	s.pending.rows, s.pending.bytes, s.ids = zeroed(s.pending.rows, 0), 0, zeroed(s.ids, 0)
}

// pendingRows are the rows that a batch changes, each as its last entry leaves it. Nobody
// sees the state between two entries of a batch, so a row that many of them write, such as
// the last event, reaches the store once.
type pendingRows struct {
	rows []pendingRow
	// at is the place of a key in rows.
	at map[string]int
	// bytes is the size of all changes, those that were replaced included.
	bytes int
}

// pendingRow is put or, without a version, deleted. Its bytes are those of an entry.
type pendingRow struct {
	key  []byte
	name string // the key again, for maps
	row  Row
}

func (p *pendingRows) set(key []byte, row Row) {
	p.bytes += len(key) + len(row.Value)
	if i, ok := p.at[string(key)]; ok {
		p.rows[i].row = row
		return
	}
	name := string(key)
	p.at[name] = len(p.rows)
	p.rows = append(p.rows, pendingRow{key, name, row})
}

// change puts a row or, if it has no version, deletes it.
func (t *txn) change(key []byte, row Row) error {
	if t.direct {
		return t.store(key, row)
	}
	t.pending.set(key, row)
	return nil
}

func (t *txn) store(key []byte, row Row) error {
	if row.Version == 0 {
		return t.batch.Delete(key, nil)
	}
	t.buf = appendRow(t.buf[:0], row)
	return t.batch.Set(key, t.buf, nil)
}

// writePending adds the pending rows to the batch, and tells the cache of rows about them.
func (t *txn) writePending() error {
	if t.direct {
		t.s.gen.rows.forget(t.at.index)
	}
	for i := range t.pending.rows {
		p := &t.pending.rows[i]
		if err := t.store(p.key, p.row); err != nil {
			return err
		}
		t.s.gen.rows.write(p.name, p.row, p.row.Version != 0, t.at.index)
	}
	return nil
}

// known returns a row as the entries before left it, if that takes no look at the store.
// The version of an absent row is 0.
func (t *txn) known(key []byte) (row Row, known bool) {
	if t.direct {
		return Row{}, false
	}
	if i, ok := t.pending.at[string(key)]; ok {
		return t.pending.rows[i].row, true
	}
	row, _, known = t.s.gen.rows.get(key, t.at.index)
	return row, known
}
