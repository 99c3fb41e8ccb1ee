package retained

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/core/store"
)

// largeDelete holds the writes of a large delete after its first part. Sorting millions of writes into rows.written
// would be slow, and it is not needed: the command changes each key once, and different keys share no rows. So while
// it records one key, the Writer needs to read only the writes for that key, which are the last few of a plain list.
//
// For example, a delete of the keys a to f in parts of two keys makes these calls:
//
//	Record a, Record b    the writes go to rows.written, like those of any command
//	EndPart               returns those writes, and creates the largeDelete
//	Record c, Record d    the writes go to muts
//	EndPart               returns them, and sets returned to len(muts)
//	Spilled               is optional; the store has all writes now, so muts is emptied
//	Record e, Record f    the writes go to muts
//	EndCommand            returns them, and moves all of muts to rows.written for later commands
type largeDelete struct {
	// muts has the writes since the first part or the last spill, at most one for each state key.
	muts []store.Mutation
	// returned says that EndPart has already returned muts[:returned].
	returned int
	// current says that muts[current:] are the writes for the list that is being changed.
	current int
	// heads has the scans that replace lookups of heads, by the id of their rule.
	heads map[uint64]*headScan
}

// find returns the write of a state key among those for the current list, or nil.
func (b *largeDelete) find(stateKey []byte) *store.Mutation {
	for i := b.current; i < len(b.muts); i++ {
		if bytes.Equal(b.muts[i].Key, stateKey) {
			return &b.muts[i]
		}
	}
	return nil
}

// write adds a write for the current list, or replaces an earlier one of the same state key.
func (b *largeDelete) write(m store.Mutation) {
	earlier := b.find(m.Key)
	if earlier != nil {
		*earlier = m
		return
	}
	b.muts = append(b.muts, m)
}

// EndPart appends the new writes of a large delete that will continue with other keys. Until EndCommand, only Record, EndPart and
// Spilled may be called. rest returns a range whose keys are likely to come next, in order.
func (w *Writer) EndPart(muts []store.Mutation, rest func() keyspace.Range) []store.Mutation {
	b := w.rows.largeDelete
	if b == nil {
		w.rows.largeDelete = &largeDelete{heads: w.scanHeads(rest())}
		return w.appendWrites(muts)
	}
	muts = append(muts, b.muts[b.returned:]...)
	b.returned = len(b.muts)
	return muts
}

// Spilled may follow EndPart. view has all writes so far, so the Writer forgets them and reads from that view.
func (w *Writer) Spilled(view store.View) {
	b := w.rows.largeDelete
	b.muts, b.returned, b.current = b.muts[:0], 0, 0
	w.rows.view, w.rows.written = view, newWritten()
}

// endLargeDelete appends the writes of the last part. It moves all writes that were not spilled to rows.written,
// where later commands of the batch find them.
func (w *Writer) endLargeDelete(muts []store.Mutation) []store.Mutation {
	b := w.rows.largeDelete
	for i := range b.muts {
		w.rows.written.Set(&b.muts[i])
	}
	w.Close()
	return append(muts, b.muts[b.returned:]...)
}

// Close releases the iterators of a large delete, in case it has failed.
func (w *Writer) Close() {
	if w.rows.largeDelete == nil {
		return
	}
	for _, s := range w.rows.largeDelete.heads {
		s.close()
	}
	w.rows.largeDelete = nil
}
