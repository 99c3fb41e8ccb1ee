package query

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// A rewrite is a put and a delete of the same key in one transaction. From cluster version 7 on, the
// state machine accepts exactly the rewrites that etcd accepts:
//
//   - The put is in a nested transaction, and the delete is in a later nested transaction of the same branch.
//   - The delete is of a range without an end. It may come before or after the put.
//
// A key is never put twice. So the changes of one key in one revision are at most a delete, a put and
// another delete. Each of them is an event, and a version in the retention rules of the key.

// possibleWrites is what the operations of a branch may write, whichever nested branches run.
type possibleWrites struct {
	puts    [][]byte
	deletes []keyrange.Interval // without the ranges that have no end, which conflict with nothing
}

// CheckDuplicateKeys refuses the operations of a transaction's branch if they conflict in a way that etcd refuses.
func CheckDuplicateKeys(ops []*kvpb.RequestOp) *api.Error {
	if !puts(ops) {
		return nil // deletes may overlap
	}
	_, _, conflict := WritesOf(ops)
	if conflict == nil {
		return nil // the usual case; WritesOf is cheaper than checkRewrites
	}
	_, err := checkRewrites(ops)
	return err
}

// checkRewrites refuses the conflicts in a branch that etcd refuses.
func checkRewrites(ops []*kvpb.RequestOp) (possibleWrites, *api.Error) {
	c := rewriteCheck{putBy: map[string]int{}}
	// A delete directly in this branch conflicts with any put of its keys, so these deletes are added first. A put directly in
	// this branch conflicts with any delete of its key, so these puts are added last. Only for nested transactions does the order
	// of the operations matter.
	for _, op := range ops {
		r := op.GetDeleteRange()
		switch {
		case r == nil, keyspace.Unbounded(r.RangeEnd):
		case len(r.RangeEnd) == 0:
			c.addDeletes(keyrange.OfKey(r.Key))
		default:
			c.addDeletes(keyrange.Of(r.Key, r.RangeEnd))
		}
	}
	for n, op := range ops {
		if op.GetTxn() == nil {
			continue
		}
		if err := c.addNested(n, op.GetTxn()); err != nil {
			return possibleWrites{}, err
		}
	}
	for n, op := range ops {
		if op.GetPut() == nil {
			continue
		}
		if err := c.addPuts(n, op.GetPut().Key); err != nil {
			return possibleWrites{}, err
		}
	}
	return c.writes, nil
}

// rewriteCheck has the writes of one branch that checkRewrites has added so far.
type rewriteCheck struct {
	writes  possibleWrites
	deleted keyrange.Set   // the union of writes.deletes
	putBy   map[string]int // for each key of writes.puts, the number of the operation that puts it
}

func (c *rewriteCheck) addNested(op int, txn *kvpb.TxnRequest) *api.Error {
	success, err := checkRewrites(txn.Success)
	if err != nil {
		return err
	}
	failure, err := checkRewrites(txn.Failure)
	if err != nil {
		return err
	}
	if err := c.addPuts(op, slices.Concat(success.puts, failure.puts)...); err != nil {
		return err
	}
	c.addDeletes(slices.Concat(success.deletes, failure.deletes)...)
	return nil
}

func (c *rewriteCheck) addPuts(op int, keys ...[]byte) *api.Error {
	for _, key := range keys {
		_, deleted := c.deleted.Find(key)
		other, put := c.putBy[string(key)]
		if deleted || (put && other != op) {
			return errDuplicateKey(key)
		}
		c.putBy[string(key)] = op
		c.writes.puts = append(c.writes.puts, key)
	}
	return nil
}

func (c *rewriteCheck) addDeletes(ranges ...keyrange.Interval) {
	for _, keys := range ranges {
		if keys.Lower < keys.Upper {
			c.deleted.Add(keys)
			c.writes.deletes = append(c.writes.deletes, keys)
		}
	}
}

// MayRewrite reports whether a transaction that has passed CheckDuplicateKeys can put and delete the same key.
func MayRewrite(txn *kvpb.TxnRequest) bool {
	if !AnyOp(txn, func(op *kvpb.RequestOp) bool { return op.GetDeleteRange() != nil }) {
		return false
	}
	for _, ops := range [...][]*kvpb.RequestOp{txn.Success, txn.Failure} {
		if !puts(ops) {
			continue
		}
		if _, _, conflict := WritesOf(ops); conflict != nil {
			return true
		}
	}
	return false
}
