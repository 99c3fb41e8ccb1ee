package query

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// The files conflict*.go decide from a transaction's request alone whether it may write a key twice. CheckDuplicateKeys refuses the
// cases that etcd refuses, and MayRewrite reports the cases that are allowed.

// A transaction makes one revision, in which a key normally changes once. So two of
// its operations conflict if they put the same key, or one puts a key that the other
// deletes, unless they are in the two branches of the same nested transaction. Deletes
// may overlap: the second one finds nothing. conflict_rewrite.go has the conflicts that are accepted.

// write is a key that an operation may put, or a range that it may delete.
type write struct {
	key []byte
	end []byte // the exclusive end of a delete's range; nil if the range has no end
	op  int    // the index of the operation in its branch
}

// puts reports whether a branch, or a transaction nested in it, contains a put.
func puts(ops []*kvpb.RequestOp) bool {
	return slices.ContainsFunc(ops, func(op *kvpb.RequestOp) bool {
		t := op.GetTxn()
		return op.GetPut() != nil || (t != nil && (puts(t.Success) || puts(t.Failure)))
	})
}

// WritesOf lists the keys and ranges that the operations of a branch may write. It returns an error if two operations conflict.
func WritesOf(ops []*kvpb.RequestOp) (puts, deletes []write, err *api.Error) {
	for n, op := range ops {
		switch op := op.GetRequest().(type) {
		case *kvpb.RequestOp_Put:
			puts = append(puts, write{key: op.Put.Key, op: n})
		case *kvpb.RequestOp_DeleteRange:
			deletes = append(deletes, deleteOf(op.DeleteRange, n))
		case *kvpb.RequestOp_Txn:
			for _, nested := range [...][]*kvpb.RequestOp{op.Txn.GetSuccess(), op.Txn.GetFailure()} {
				p, d, err := WritesOf(nested)
				if err != nil {
					return nil, nil, err
				}
				puts, deletes = appendAs(puts, p, n), appendAs(deletes, d, n)
			}
		}
	}
	byKey := func(a, b write) int { return bytes.Compare(a.key, b.key) }
	slices.SortStableFunc(puts, byKey)
	slices.SortStableFunc(deletes, byKey)
	for i := 1; i < len(puts); i++ {
		if puts[i].op != puts[i-1].op && bytes.Equal(puts[i].key, puts[i-1].key) {
			return nil, nil, errDuplicateKey(puts[i].key)
		}
	}
	if key := putAndDeleted(puts, deletes); key != nil {
		return nil, nil, errDuplicateKey(key)
	}
	return puts, deletes, nil
}

func errDuplicateKey(key []byte) *api.Error {
	return api.Errorf(api.KindDuplicateKey, "the transaction writes key %q twice", key)
}

func appendAs(to, from []write, op int) []write {
	for _, w := range from {
		w.op = op
		to = append(to, w)
	}
	return to
}

func deleteOf(r *kvpb.DeleteRangeRequest, op int) write {
	w := write{key: r.Key, end: r.RangeEnd, op: op}
	if len(w.end) == 0 {
		w.end = append(bytes.Clone(r.Key), 0)
	} else if keyspace.Unbounded(w.end) {
		w.end = nil
	}
	return w
}

// putAndDeleted returns a key that one operation puts and another operation deletes, or nil. Both lists must be sorted by key.
//
// For each put, it needs to check only two of the deletes that begin at or before the put's key. The first is the delete with the
// greatest end. In case that delete belongs to the put's own operation, the second is the delete with the greatest end among the
// other operations.
func putAndDeleted(puts, deletes []write) []byte {
	none := write{end: []byte{}, op: -1} // covers no key
	first, second := none, none
	for _, p := range puts {
		for len(deletes) > 0 && bytes.Compare(deletes[0].key, p.key) <= 0 {
			d := deletes[0]
			deletes = deletes[1:]
			switch {
			case d.op == first.op:
				if further(d.end, first.end) {
					first = d
				}
			case further(d.end, first.end):
				first, second = d, first
			case further(d.end, second.end):
				second = d
			}
		}
		widest := first
		if widest.op == p.op {
			widest = second
		}
		if further(widest.end, p.key) {
			return p.key
		}
	}
	return nil
}

// further reports whether end is greater than b. A nil bound is greater than all keys.
func further(end, b []byte) bool {
	return b != nil && (end == nil || bytes.Compare(end, b) > 0)
}
