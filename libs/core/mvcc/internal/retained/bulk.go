package retained

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/core/store"
)

// bulk holds the writes of a large delete after its first part. A command changes each key once, and
// keys share no rows. So it reads only the writes for the current key, and the others need no sorting.
type bulk struct {
	muts     []store.Mutation     // since the last spill
	returned int                  // so many of muts, by EndPart
	current  int                  // where those for the current key begin
	heads    map[uint64]*headScan // by rule
}

// find returns a write for the current key, or nil.
func (b *bulk) find(stateKey []byte) *store.Mutation {
	for i := b.current; i < len(b.muts); i++ {
		if bytes.Equal(b.muts[i].Key, stateKey) {
			return &b.muts[i]
		}
	}
	return nil
}

func (b *bulk) write(m store.Mutation) {
	if old := b.find(m.Key); old != nil {
		*old = m
	} else {
		b.muts = append(b.muts, m)
	}
}

// EndPart appends the writes so far of a command that goes on with other keys. Until EndCommand, only
// Record and Spilled may follow. rest returns a range whose keys are likely to come next, in order.
func (w *Writer) EndPart(muts []store.Mutation, rest func() keyspace.Range) []store.Mutation {
	b := w.rows.bulk
	if b == nil {
		w.rows.bulk = &bulk{heads: w.scanHeads(rest())}
		return w.appendWrites(muts)
	}
	muts, b.returned = append(muts, b.muts[b.returned:]...), len(b.muts)
	return muts
}

// Spilled follows EndPart, and replaces the view by one that has all writes so far.
func (w *Writer) Spilled(view store.View) {
	b := w.rows.bulk
	b.muts, b.returned, b.current = b.muts[:0], 0, 0
	w.rows.view, w.rows.written = view, newWritten()
}

// endBulk appends the writes of the last part. Later commands read all that were not spilled.
func (w *Writer) endBulk(muts []store.Mutation) []store.Mutation {
	b := w.rows.bulk
	for i := range b.muts {
		w.rows.written.Set(&b.muts[i])
	}
	w.Close()
	return append(muts, b.muts[b.returned:]...)
}

// Close releases the iterators of a large delete, in case it has failed.
func (w *Writer) Close() {
	if b := w.rows.bulk; b != nil {
		for _, s := range b.heads {
			s.close()
		}
		w.rows.bulk = nil
	}
}
