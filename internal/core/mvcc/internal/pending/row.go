package pending

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/ordered"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Row returns the mutation that writes a row (see stored.AppendRow) with the TS of the current command. The rows have these words and
// tails:
//
//	lease       ttl in milliseconds | TS of the grant | attached keys | [since] | [owner] | stored.Lease.Inline
//	attachment  none
//	ttl         ttl in milliseconds | stored.TTLStart.Generation | [since]
//	segment     index of the entry | live keys at its end | stored.AppendSteps
func (b *Batch) Row(stateKey, tail []byte, words ...uint64) store.Mutation {
	value := stored.AppendRow(b.Arena.Alloc(stored.RowHeaderBytes+8*len(words)+len(tail)), stateKey, tail, words...)
	return store.Mutation{Key: stateKey, Value: value, TS: b.Src.TS}
}

// Rows gives the current batch its view of the rows of leases and attachments: the batch's own writes take precedence over the
// store. Only the newest version of a row is kept, because no command reads an older one.
type Rows struct {
	View store.View
	tree ordered.Tree[*rowVersion] // nil before the first write
	undo []*rowVersion             // one for each row that the current command has written
	// leases is the number of rows of leases that KeepFinal has held back. They are at the start of undo.
	leases int
	// detached has the leases whose attachments in View have all been deleted: see Detach.
	detached map[int64]bool
}

// rowVersion is a row's newest version, and the one before the current command.
type rowVersion struct {
	store.Mutation
	older *rowVersion
}

func (r *Rows) find(key []byte) *rowVersion {
	if r.tree == nil {
		return nil
	}
	v, _ := r.tree.Get(&rowVersion{Mutation: store.Mutation{Key: key}})
	return v
}

// get reads a row as stored.DecodeRow does.
func (r *Rows) get(key []byte, words []uint64, tail *[]byte) (found bool, err error) {
	v := r.find(key)
	if v == nil {
		return stored.GetRow(r.View, key, words, tail)
	}
	if v.Delete {
		return false, nil
	}
	return true, stored.DecodeRow(key, v.Value, words, tail)
}

// Put writes a row. If a command writes the same row several times, the last write replaces the others.
func (r *Rows) Put(mut store.Mutation) {
	if r.tree == nil {
		less := func(a, b *rowVersion) bool { return bytes.Compare(a.Key, b.Key) < 0 }
		r.tree = ordered.NewTree(less)
	}
	if v := r.find(mut.Key); v != nil && v.TS == mut.TS {
		v.Mutation = mut
		return
	}
	v := &rowVersion{Mutation: mut}
	v.older, _ = r.tree.Set(v)
	r.undo = append(r.undo, v)
}

// Keep commits the current command's writes, and appends them to muts.
func (r *Rows) Keep(muts []store.Mutation) []store.Mutation {
	for _, v := range r.undo {
		muts = append(muts, v.Mutation)
		v.older = nil
	}
	r.undo, r.leases = r.undo[:0], 0
	return muts
}

// KeepFinal is like Keep, for a large delete that can no longer fail but has not ended. It is called before the batch writes muts
// to the store early and replaces View. It holds back the rows of leases that still have keys, because those rows may change
// again, and a command may write only one version of a row.
func (r *Rows) KeepFinal(muts []store.Mutation) []store.Mutation {
	for _, v := range r.undo[r.leases:] {
		if v.Key[0] == stored.PrefixAttachment || stored.IsEmptyLease(&v.Mutation) {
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

func (r *Rows) rollback() {
	for _, v := range r.undo {
		if v.older != nil {
			r.tree.Set(v.older)
		} else {
			r.tree.Delete(v)
		}
	}
	r.undo = r.undo[:0]
}

// attachments calls fn with each key that an attachment row ties to the lease id, in no particular order.
func (r *Rows) attachments(id int64, fn func(key []byte)) error {
	lower, upper := stored.AttachmentBounds(id)
	if !r.detached[id] {
		var keys Arena
		err := stored.ScanRows(r.View, lower, upper, nil, nil, func(stateKey []byte) (bool, error) {
			if r.find(stateKey) == nil {
				fn(keys.Clone(stateKey[stored.AttachmentHeaderBytes:]))
			}
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	r.written(lower, upper, func(v *rowVersion) {
		if !v.Delete {
			fn(v.Key[stored.AttachmentHeaderBytes:])
		}
	})
	return nil
}

// Detach records that no keys are attached to a lease any more. The current command must be unable to fail, and must delete the
// attachment rows itself. Those deletions bypass Rows because there may be very many, and no later command reads them.
func (r *Rows) Detach(id int64) {
	if r.detached == nil {
		r.detached = map[int64]bool{}
	}
	r.detached[id] = true
	lower, upper := stored.AttachmentBounds(id)
	var gone []*rowVersion
	r.written(lower, upper, func(v *rowVersion) { gone = append(gone, v) })
	for _, v := range gone {
		r.tree.Delete(v)
	}
}

// written calls fn with the rows in [lower, upper) that the batch has written.
func (r *Rows) written(lower, upper []byte, fn func(*rowVersion)) {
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
