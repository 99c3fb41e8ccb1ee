package query

import (
	"bytes"
	"cmp"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/lockqueue"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Branches evaluates the comparisons of a transaction, and those of the transactions nested in the branches that will run. As in
// etcd, all are evaluated before any write. The outcomes are appended to path in the order in which the transactions will run.
func Branches(src *pending.Source, locks *lockqueue.View, r *kvpb.TxnRequest, path []bool) ([]bool, error) {
	holds := true
	for _, c := range r.GetCompare() {
		var err error
		if holds, err = compareHolds(src, locks, c); err != nil {
			return nil, err
		}
		if !holds {
			break
		}
	}
	path = append(path, holds)
	for _, op := range Branch(r, holds) {
		if t := op.GetTxn(); t != nil {
			var err error
			if path, err = Branches(src, locks, t, path); err != nil {
				return nil, err
			}
		}
	}
	return path, nil
}

// Branch returns the operations that run if the comparisons of a transaction hold, or if they do not.
func Branch(r *kvpb.TxnRequest, holds bool) []*kvpb.RequestOp {
	if holds {
		return r.GetSuccess()
	}
	return r.GetFailure()
}

// compareHolds evaluates one comparison. For a range, it must hold for every key. A missing key or an empty range is compared as
// if its revisions, version and lease were 0, and a comparison of its value is always false.
func compareHolds(src *pending.Source, locks *lockqueue.View, c *kvpb.Compare) (bool, error) {
	if c.Target == kvpb.Compare_LOCK {
		number, err := locks.Fence(src, c.Key)
		if mutant.Is(mutant.FenceIgnored) {
			number = c.Number
		}
		return err == nil && ordered(c.Result, cmp.Compare(number, c.Number)), err
	}
	if len(c.RangeEnd) == 0 {
		rec, found, err := src.HeadOr(c.Key, c.Target == kvpb.Compare_VALUE)
		if err != nil || !found {
			return holdsForNone(c), err
		}
		return recordHolds(src, c, c.Key, &rec)
	}
	holds, any := true, false
	err := src.Scan(c.Key, c.RangeEnd, false, func(i *stored.Item) (bool, error) {
		any = true
		rec, err := i.HeadOr(c.Target == kvpb.Compare_VALUE)
		if err != nil {
			return false, err
		}
		holds, err = recordHolds(src, c, i.Key, rec)
		return holds, err
	})
	if !any {
		holds = holdsForNone(c)
	}
	return holds, err
}

func holdsForNone(c *kvpb.Compare) bool {
	return c.Target != kvpb.Compare_VALUE && ordered(c.Result, cmp.Compare(0, c.Number))
}

func recordHolds(src *pending.Source, c *kvpb.Compare, key []byte, rec *stored.Record) (bool, error) {
	var number int64
	switch c.Target {
	case kvpb.Compare_VERSION:
		number = rec.Version
	case kvpb.Compare_CREATE:
		number = rec.Create
	case kvpb.Compare_MOD:
		number = rec.Mod
	case kvpb.Compare_LEASE:
		number = rec.Lease
	case kvpb.Compare_VALUE:
		value, err := src.Value(key, rec)
		return err == nil && ordered(c.Result, bytes.Compare(value, c.Value)), err
	}
	return ordered(c.Result, cmp.Compare(number, c.Number)), nil
}

func ordered(want kvpb.Compare_Result, order int) bool {
	switch want {
	case kvpb.Compare_EQUAL:
		return order == 0
	case kvpb.Compare_GREATER:
		return order > 0
	case kvpb.Compare_LESS:
		return order < 0
	default:
		return order != 0
	}
}
