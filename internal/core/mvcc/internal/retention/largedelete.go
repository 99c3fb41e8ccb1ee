package retention

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// largeDelete holds the Writer's mutations for a large delete, which is processed in parts, from the second part on. They are in
// a plain slice, because sorting millions of mutations into rows.written would be slow.
//
// Sorting is not needed: the command changes each key once, and different keys share no rows. So while the Writer records one
// key, it needs to read only the mutations for that key, which are at the end of the slice.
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
	// muts has the writes since the first part, or since the last call of Spilled, at most one for each state key.
	muts []store.Mutation
	// returned says that EndPart has already returned muts[:returned].
	returned int
	// current says that muts[current:] are the writes for the key and retention rule that are being changed.
	current int
	// heads has the scans that replace lookups of keys' head rows, by the id of their retention rule.
	heads map[uint64]*headScan
}

// find returns the write of a state key among b.muts[b.current:], or nil.
func (b *largeDelete) find(stateKey []byte) *store.Mutation {
	for i := b.current; i < len(b.muts); i++ {
		if bytes.Equal(b.muts[i].Key, stateKey) {
			return &b.muts[i]
		}
	}
	return nil
}

// write adds a write for the key that is being recorded, or replaces its earlier write of the same state key.
func (b *largeDelete) write(m store.Mutation) {
	earlier := b.find(m.Key)
	if earlier != nil {
		*earlier = m
		return
	}
	b.muts = append(b.muts, m)
}

// EndPart ends one part of a large delete that will continue with other keys, and appends the part's writes to muts. Until
// EndCommand, only Record, EndPart and Spilled may be called. rest returns a range whose keys are likely to come next, in order.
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

// Spilled may follow EndPart, to say that all writes so far are in the store and visible in view. The Writer then drops them from
// memory, and reads from view.
func (w *Writer) Spilled(view store.View) {
	b := w.rows.largeDelete
	b.muts, b.returned, b.current = b.muts[:0], 0, 0
	w.rows.view, w.rows.written = view, newWritten()
}

// endLargeDelete appends the writes of a large delete's last part to muts. It moves the writes that the store does not have yet
// to rows.written, where later commands of the batch find them.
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
