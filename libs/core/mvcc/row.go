package mvcc

import (
	"bytes"

	"github.com/kvorum/kvorum/libs/core/mvcc/internal/row"
	"github.com/kvorum/kvorum/libs/core/store"
	"github.com/tidwall/btree"
)

// row is the mutation that writes a row with the TS of the current command. The words and tails of rows:
//
//	lease       ttl in milliseconds | TS of the grant | attached keys | [since] | [owner] | lease.inline
//	attachment  none
//	ttl         ttl in milliseconds | mod revision of the key | [since]
//	segment     index of the entry | live keys at its end | appendSteps
func (b *batch) row(stateKey, tail []byte, words ...uint64) store.Mutation {
	value := row.Append(b.arena.alloc(row.HeaderBytes+8*len(words)+len(tail)), stateKey, tail, words...)
	return store.Mutation{Key: stateKey, Value: value, TS: b.src.ts}
}

func deletion(stateKey []byte, ts store.TS) store.Mutation {
	return store.Mutation{Key: stateKey, TS: ts, Delete: true}
}

// rows are the rows of leases and attachments as the batch being applied has
// them: its own writes in front of the store. Only the newest version counts, no
// command reads an older one.
type rows struct {
	view store.View
	tree *btree.BTreeG[*rowVersion] // nil before the first write
	undo []*rowVersion              // one for each row that the current command has written
	// leases is how many of undo keepFinal has left.
	leases int
	// detached are leases whose attachments in view are gone.
	detached map[int64]bool
}

// rowVersion is a row's newest version, and the one before the current command.
type rowVersion struct {
	store.Mutation
	older *rowVersion
}

func (r *rows) find(key []byte) *rowVersion {
	if r.tree == nil {
		return nil
	}
	v, _ := r.tree.Get(&rowVersion{Mutation: store.Mutation{Key: key}})
	return v
}

// get reads a row as row.Decode does.
func (r *rows) get(key []byte, words []uint64, tail *[]byte) (found bool, err error) {
	v := r.find(key)
	if v == nil {
		return row.Get(r.view, key, words, tail)
	}
	if v.Delete {
		return false, nil
	}
	return true, row.Decode(key, v.Value, words, tail)
}

// put writes a row. Of several writes of a command to one row the last counts.
func (r *rows) put(mut store.Mutation) {
	if r.tree == nil {
		less := func(a, b *rowVersion) bool { return bytes.Compare(a.Key, b.Key) < 0 }
		r.tree = btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
	}
	if v := r.find(mut.Key); v != nil && v.TS == mut.TS {
		v.Mutation = mut
		return
	}
	v := &rowVersion{Mutation: mut}
	v.older, _ = r.tree.Set(v)
	r.undo = append(r.undo, v)
}

// keep ends a command whose writes stay and appends them to muts, rollback one
// whose writes go.
func (r *rows) keep(muts []store.Mutation) []store.Mutation {
	for _, v := range r.undo {
		muts = append(muts, v.Mutation)
		v.older = nil
	}
	r.undo, r.leases = r.undo[:0], 0
	return muts
}

// keepFinal is keep for a command that stays but has not ended, before the store gets muts and
// view is replaced. Rows of leases that still have keys remain, because a command writes one version of each.
func (r *rows) keepFinal(muts []store.Mutation) []store.Mutation {
	for _, v := range r.undo[r.leases:] {
		if v.Key[0] == prefixAttachment || isEmptyLease(&v.Mutation) {
			muts = append(muts, v.Mutation)
			r.tree.Delete(v)
		} else {
			r.undo[r.leases] = v
			r.leases++
		}
	}
	r.undo, r.detached = r.undo[:r.leases], nil
	return muts
}

func (r *rows) rollback() {
	for _, v := range r.undo {
		if v.older != nil {
			r.tree.Set(v.older)
		} else {
			r.tree.Delete(v)
		}
	}
	r.undo = r.undo[:0]
}

// attachments calls fn with the keys that have an attachment to a lease, in no order.
func (r *rows) attachments(id int64, fn func(key []byte)) error {
	lower, upper := attachmentBounds(id)
	if !r.detached[id] {
		var keys arena
		err := row.Scan(r.view, lower, upper, nil, nil, func(stateKey []byte) (bool, error) {
			if r.find(stateKey) == nil {
				fn(keys.clone(stateKey[attachmentHeaderBytes:]))
			}
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	r.written(lower, upper, func(v *rowVersion) {
		if !v.Delete {
			fn(v.Key[attachmentHeaderBytes:])
		}
	})
	return nil
}

// detach has attachments know that a lease has none any more: the command, which stays,
// deletes their rows itself. There may be very many, and nobody else reads them.
func (r *rows) detach(id int64) {
	if r.detached == nil {
		r.detached = map[int64]bool{}
	}
	r.detached[id] = true
	lower, upper := attachmentBounds(id)
	var gone []*rowVersion
	r.written(lower, upper, func(v *rowVersion) { gone = append(gone, v) })
	for _, v := range gone {
		r.tree.Delete(v)
	}
}

// written calls fn with the rows in [lower, upper) that the batch has written.
func (r *rows) written(lower, upper []byte, fn func(*rowVersion)) {
	if r.tree == nil {
		return
	}
	r.tree.Ascend(&rowVersion{Mutation: store.Mutation{Key: lower}}, func(v *rowVersion) bool {
		in := bytes.Compare(v.Key, upper) < 0
		if in {
			fn(v)
		}
		return in
	})
}
