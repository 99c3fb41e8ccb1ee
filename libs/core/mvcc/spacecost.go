package mvcc

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
)

// A delete writes rowsPerDelete rows for a key: the tombstone and the change. It writes up to
// rowsPerRule into each rule that covers the key: the replaced version, the marker, the head, and
// entries of the expiry queue and the index. Each has the key and about rowBytes more.
const (
	rowsPerDelete = 2
	rowsPerRule   = 6
	rowBytes      = 64
)

// Cost estimates what a command writes for the keys that it deletes.
type Cost struct {
	// DeleteBytes are its own rows. Those of an expiry or a lease's end are left out: they cannot wait.
	DeleteBytes int64
	// RuleBytes are the rows of retention rules, without values.
	RuleBytes int64
	// CopyBytes is the most that it copies of values.
	CopyBytes int64
}

func (c *Cost) add(other Cost) {
	*c = Cost{c.DeleteBytes + other.DeleteBytes, c.RuleBytes + other.RuleBytes, c.CopyBytes + other.CopyBytes}
}

// Cost needs only what is in memory, so it leaves out the keys of a lease.
func (p *Published) Cost(c *command.Command) (cost Cost) {
	l := &p.m.limits
	pass := func(r *retained.Rule) { // a change of a rule does one step of its pass
		if r != nil && r.Holding() {
			cost.CopyBytes = int64(l.retention.CopyBytes)
		}
	}
	switch op := c.Op.(type) {
	case *command.Command_DeleteRange:
		cost = p.deleteCost(op.DeleteRange.Key, op.DeleteRange.RangeEnd, l.deleteKeys, true)
	case *command.Command_Txn:
		anyOp(op.Txn, func(op *kvpb.RequestOp) bool {
			if r := op.GetDeleteRange(); r != nil {
				cost.add(p.deleteCost(r.Key, r.RangeEnd, l.deleteKeys, true))
			}
			return false
		})
	case *command.Command_Expire:
		for _, k := range op.Expire.Keys {
			cost.add(p.endCost(k.Key, true))
		}
	case *command.Command_BucketWrite:
		if r := op.BucketWrite; r.Operation != kvpb.BucketWriteRequest_PUT {
			cost = p.deleteCost(r.Key, nil, 1, r.Operation != kvpb.BucketWriteRequest_PURGE)
		}
	case *command.Command_BucketPurge:
		cost = p.bucketCost(op.BucketPurge.Bucket)
	case *command.Command_BucketDelete:
		cost = p.bucketCost(op.BucketDelete.Bucket)
	case *command.Command_BucketSet:
		pass(p.rules.Find(api.BucketPrefix(op.BucketSet.Name), true))
	case *command.Command_Retain:
		if op.Retain.Versions > 0 {
			pass(p.rules.Find(string(op.Retain.Prefix), false))
		}
	}
	cost.CopyBytes = min(cost.CopyBytes, int64(l.retention.CopyBytes))
	return cost
}

// endCost is that of one key whose TTL or lease ends. Of an expired one, a bucket keeps a marker but no value.
func (p *Published) endCost(key []byte, expired bool) Cost {
	return Cost{RuleBytes: p.deleteCost(key, nil, 1, true).RuleBytes, CopyBytes: p.deleteCost(key, nil, 1, !expired).CopyBytes}
}

// bucketCost is that of one step of a bucket's purge or deletion. Nobody can make the step smaller,
// so its own rows never count for more than the overdraft.
func (p *Published) bucketCost(name string) Cost {
	key, end := []byte(api.BucketPrefix(name)), []byte(api.BucketPrefix(name))
	end[len(end)-1]++
	cost := p.deleteCost(key, end, p.m.limits.purgeKeys, false)
	cost.DeleteBytes = min(cost.DeleteBytes, OverdraftBytes/2)
	return cost
}

// deleteCost is that of deleting at most maxKeys of a range. Without inBucket, a bucket's own rule
// keeps no value of them.
func (p *Published) deleteCost(key, end []byte, maxKeys int, inBucket bool) (cost Cost) {
	if len(end) == 0 && string(key) == api.CompactionKey { // compaction must always be possible
		return cost
	}
	_, bytes := p.estimateKeys(key, end, maxKeys)
	cost.DeleteBytes = rowsPerDelete * bytes
	p.rules.Overlapping(key, end, func(r *retained.Rule, key, end []byte) {
		if r.Bucket && !inBucket {
			return
		}
		keys, bytes := p.estimateKeys(key, end, maxKeys)
		if cost.RuleBytes += rowsPerRule * bytes; r.Policy.Versions > 1 {
			cost.CopyBytes += keys * api.MaxRequestBytes
		}
	})
	return cost
}

// estimateKeys returns about how many keys a range has, up to maxKeys, and the bytes of one row for each.
func (p *Published) estimateKeys(key, end []byte, maxKeys int) (keys, bytes int64) {
	keys, bytes = 1, int64(len(key))
	if len(end) > 0 {
		// The first key of a segment stands for the length of all its keys.
		p.segments.Ascend(&segment{first: string(key)}, func(g *segment) bool {
			if !isOpenEnd(end) && g.first >= string(end) || keys >= int64(maxKeys) {
				return false
			}
			keys, bytes = keys+g.keys, bytes+g.keys*int64(len(g.first))
			return true
		})
	}
	return keys, bytes + keys*rowBytes
}

// leaseCost is that of the keys of the lease that a command ends, if any. It reads the store, and
// returns false if that fails.
func (p *Published) leaseCost(c *command.Command) (cost Cost, ok bool) {
	id := c.GetExpire().GetLease() | c.GetLeaseRevoke().GetId()
	if id == 0 {
		return cost, true
	}
	info, err := p.Lease(id, true)
	for _, key := range info.GetKeys() {
		cost.add(p.endCost(key, c.GetExpire() != nil))
	}
	return cost, err == nil || api.KindOf(err) == api.KindLeaseNotFound
}
