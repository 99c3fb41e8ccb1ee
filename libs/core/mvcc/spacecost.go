package mvcc

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
)

// A delete writes up to rowsPerDelete rows into each rule that covers its key: the replaced version,
// the marker, the head, and entries of the expiry queue and the index. Each has the key and about
// rowBytes more.
const (
	rowsPerDelete = 6
	rowBytes      = 64
)

// retentionCost is what a command that adds no data may write into retention rules.
type retentionCost struct {
	rowBytes int64 // an estimate, without values
	copies   bool  // it can copy values
}

func (c *retentionCost) add(other retentionCost) {
	c.rowBytes, c.copies = c.rowBytes+other.rowBytes, c.copies || other.copies
}

// retentionCost needs only what is in memory, so it leaves out the keys of a lease.
func (p *Published) retentionCost(c *command.Command) (cost retentionCost) {
	l := &p.m.limits
	switch op := c.Op.(type) {
	case *command.Command_DeleteRange:
		return p.deleteCost(op.DeleteRange.Key, op.DeleteRange.RangeEnd, l.deleteKeys, true)
	case *command.Command_Txn:
		anyOp(op.Txn, func(op *kvpb.RequestOp) bool {
			if r := op.GetDeleteRange(); r != nil {
				cost.add(p.deleteCost(r.Key, r.RangeEnd, l.deleteKeys, true))
			}
			return false
		})
	case *command.Command_Expire:
		for _, k := range op.Expire.Keys {
			cost.add(p.expiryCost(k.Key))
		}
	case *command.Command_BucketWrite:
		if r := op.BucketWrite; r.Operation != kvpb.BucketWriteRequest_PUT {
			return p.deleteCost(r.Key, nil, 1, r.Operation != kvpb.BucketWriteRequest_PURGE)
		}
	case *command.Command_BucketPurge:
		return p.bucketCost(op.BucketPurge.Bucket)
	case *command.Command_BucketDelete:
		return p.bucketCost(op.BucketDelete.Bucket)
	case *command.Command_BucketSet: // a change does one step of the rule's pass
		r := p.rules.Find(api.BucketPrefix(op.BucketSet.Name), true)
		cost.copies = r != nil && r.Holding()
	case *command.Command_Retain:
		r := p.rules.Find(string(op.Retain.Prefix), false)
		cost.copies = r != nil && r.Holding() && op.Retain.Versions > 0
	}
	return cost
}

// expiryCost is that of one key. A bucket keeps a marker of it, but no value.
func (p *Published) expiryCost(key []byte) retentionCost {
	return retentionCost{p.deleteCost(key, nil, 1, true).rowBytes, p.deleteCost(key, nil, 1, false).copies}
}

// bucketCost is that of one step of a bucket's purge or deletion.
func (p *Published) bucketCost(name string) retentionCost {
	key, end := []byte(api.BucketPrefix(name)), []byte(api.BucketPrefix(name))
	end[len(end)-1]++
	return p.deleteCost(key, end, p.m.limits.purgeKeys, false)
}

// deleteCost is that of deleting at most maxKeys of a range. Without inBucket, a bucket's own rule
// keeps no value of them.
func (p *Published) deleteCost(key, end []byte, maxKeys int, inBucket bool) (cost retentionCost) {
	p.rules.Overlapping(key, end, func(r *retained.Rule, key, end []byte) {
		if r.Bucket && !inBucket {
			return
		}
		keys, keyBytes := int64(1), int64(len(key))
		if len(end) > 0 {
			// The first key of a segment stands for the length of all its keys.
			p.segments.Ascend(&segment{first: string(key)}, func(g *segment) bool {
				if !isOpenEnd(end) && g.first >= string(end) || keys >= int64(maxKeys) {
					return false
				}
				keys, keyBytes = keys+g.keys, keyBytes+g.keys*int64(len(g.first))
				return true
			})
		}
		cost.add(retentionCost{rowsPerDelete * (keyBytes + keys*rowBytes), r.Policy.Versions > 1})
	})
	return cost
}

// leaseCost is that of the keys of the lease that a command ends, if any. It reads the store, and
// returns false if that fails.
func (p *Published) leaseCost(c *command.Command) (cost retentionCost, ok bool) {
	id := c.GetExpire().GetLease() | c.GetLeaseRevoke().GetId()
	if id == 0 {
		return cost, true
	}
	info, err := p.Lease(id, true)
	for _, key := range info.GetKeys() {
		if c.GetExpire() != nil {
			cost.add(p.expiryCost(key))
		} else {
			cost.add(p.deleteCost(key, nil, 1, true))
		}
	}
	return cost, err == nil || api.KindOf(err) == api.KindLeaseNotFound
}
