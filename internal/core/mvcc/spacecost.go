package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/buckets"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/query"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// These constants estimate the rows that a delete writes for each key. Each row has the size of the key plus about rowBytes.
//
//   - The delete itself writes rowsPerDelete rows: the tombstone and the change record. The end of a lease or TTL writes one
//     more.
//   - Each retention rule that covers the key writes up to rowsPerRule rows: the replaced version, the delete marker, the key's
//     head row, and entries of the rule's expiry queue and index.
const (
	rowsPerDelete = 2
	rowsPerRule   = 6
	rowBytes      = 64
)

// Cost estimates what a command writes for the keys that it deletes.
type Cost struct {
	DeleteBytes int64 // the command's own rows
	RuleBytes   int64 // the rows of retention rules, without values
	CopyBytes   int64 // an upper bound of the bytes of values that the command copies into retention rules
}

// rowsPerMark is about how many rows of a key's size the mark of its purge takes.
const rowsPerMark = 3

// deletionKind says what is written for a deleted key: how many rows, and whether a bucket's retention rule keeps a marker and
// the old value. It does not affect the retention rules that administrators have set.
type deletionKind struct {
	rows                      int64
	bucketMarker, bucketValue bool
}

var (
	plainDelete = deletionKind{rowsPerDelete, true, true}
	revocation  = deletionKind{rowsPerDelete + 1, true, true}
	expiration  = deletionKind{rowsPerDelete + 1, true, false}
	bucketPurge = deletionKind{rows: rowsPerDelete}
)

// costEstimate adds up the cost of one command.
type costEstimate struct {
	Cost
	p    *Published
	scan bool
	left int // how many more keys the command may delete
	err  error
}

// Cost estimates the space that a command's deletes need. If scan is set, it reads the keys of the ranges and leases that the
// command deletes. Otherwise it uses only what is in memory, and ignores the rows of those keys, except for an estimate for large
// ranges.
func (p *Published) Cost(c *command.Command, scan bool) (Cost, error) {
	k := costEstimate{p: p, scan: scan, left: p.m.limits.deleteKeys}
	if capability.LargeDeletes.In(p.Roster) {
		k.left = p.m.limits.large.keys
	}
	switch op := c.Op.(type) {
	case *command.Command_DeleteRange:
		k.deleteRange(op.DeleteRange)
	case *command.Command_Txn:
		query.AnyOp(op.Txn, func(op *kvpb.RequestOp) bool {
			if r := op.GetDeleteRange(); r != nil {
				k.deleteRange(r)
			}
			return false
		})
	case *command.Command_LeaseRevoke:
		k.lease(op.LeaseRevoke.Id, revocation)
	case *command.Command_Expire:
		k.lease(op.Expire.Lease, expiration)
		for _, expired := range op.Expire.Keys {
			k.key(expired.Key, expiration)
		}
	case *command.Command_BucketWrite:
		if r := op.BucketWrite; r.Operation == kvpb.BucketWriteRequest_PURGE {
			k.key(r.Key, bucketPurge)
			if capability.PurgeMarks.In(p.Roster) {
				k.DeleteBytes += rowsPerMark * (int64(len(r.Key)) + rowBytes)
			}
		} else if r.Operation != kvpb.BucketWriteRequest_PUT {
			k.key(r.Key, plainDelete)
		}
	case *command.Command_BucketPurge:
		k.bucketStep(op.BucketPurge.Bucket, op.BucketPurge.Bulk)
	case *command.Command_BucketDelete:
		k.bucketStep(op.BucketDelete.Bucket, op.BucketDelete.Bulk)
	case *command.Command_BucketSet:
		k.pass(p.rules.Find(api.BucketPrefix(op.BucketSet.Name), true))
	case *command.Command_Retain:
		if op.Retain.Versions > 0 {
			k.pass(p.rules.Find(string(op.Retain.Prefix), false))
		}
	}
	k.CopyBytes = min(k.CopyBytes, int64(p.m.limits.retention.CopyBytes))
	return k.Cost, k.err
}

func (k *costEstimate) key(key []byte, kind deletionKind) {
	if string(key) == api.CompactionKey { // compaction must always be possible
		return
	}
	row := int64(len(key)) + rowBytes
	k.DeleteBytes += kind.rows * row
	var buf [api.MaxNestedRules + 1]*retention.Rule
	for _, r := range k.p.rules.Covering(buf[:0], key) {
		if !r.Bucket || kind.bucketMarker {
			k.RuleBytes += rowsPerRule * row
		}
		if r.Policy.Versions > 1 && (!r.Bucket || kind.bucketValue) {
			k.CopyBytes += api.MaxRequestBytes
		}
	}
}

func (k *costEstimate) deleteRange(r *kvpb.DeleteRangeRequest) {
	if len(r.RangeEnd) == 0 {
		k.key(r.Key, plainDelete)
		return
	}
	k.keys(r.Key, r.RangeEnd, plainDelete, func([]byte) int { return 1 })
	if src := k.p.current(nil); !k.scan && capability.LargeDeletes.In(k.p.Roster) {
		if about, _ := src.About(r.Key, r.RangeEnd); about > k.p.m.limits.large.entryChanges {
			large := *k // the callback moves its receiver to the heap, which other commands need not pay for
			large.err = src.SegmentsFrom(r.Key, r.RangeEnd, large.segment)
			*k = large
		}
	}
}

// segment adds the cost of deleting a segment, which is a run of adjacent keys with a stored count. It assumes that each key
// costs as much as the first.
func (k *costEstimate) segment(first string, keys int64) {
	one := costEstimate{p: k.p}
	one.key([]byte(first), plainDelete)
	keys = min(keys, int64(k.left))
	k.DeleteBytes, k.RuleBytes, k.left = k.DeleteBytes+keys*one.DeleteBytes, k.RuleBytes+keys*one.RuleBytes, k.left-int(keys)
}

// bucketStep adds the cost of one step of a bucket's purge or deletion.
func (k *costEstimate) bucketStep(name string, bulk bool) {
	key, end := bucket.Range(name)
	k.left = k.p.m.limits.purgeKeys
	if bulk {
		k.left *= buckets.BulkFactor
	}
	k.keys(key, end, bucketPurge, func(key []byte) int { return buckets.StepWeight(k.p.Roster, key) })
}

// keys adds the cost of deleting the first keys of a range. It subtracts each key's weight from k.left, and stops when k.left is
// used up.
func (k *costEstimate) keys(key, end []byte, kind deletionKind, weight func(key []byte) int) {
	if !k.scan && k.p.rules.Overlaps(key, end) {
		k.CopyBytes += int64(k.p.m.limits.retention.CopyBytes)
	}
	k.read(func(src *pending.Source) error {
		return src.Scan(key, end, false, func(i *stored.Item) (bool, error) {
			k.key(i.Key, kind)
			k.left -= weight(i.Key)
			return k.left > 0, nil
		})
	})
}

func (k *costEstimate) lease(id int64, kind deletionKind) {
	k.read(func(src *pending.Source) error {
		r := pending.Rows{View: src.View}
		l, found, err := r.Lease(id)
		if err != nil || !found {
			return err
		}
		keys, err := r.Attached(id, &l)
		for _, key := range keys {
			k.key(key, kind)
		}
		return err
	})
}

// read calls fn with the newest state, if k.scan is set.
func (k *costEstimate) read(fn func(*pending.Source) error) {
	if !k.scan || k.left <= 0 || k.err != nil {
		return
	}
	p, view, err := k.p.open()
	k.err = err
	if err == nil {
		defer view.Close()
		k.err = fn(p.current(view))
	}
}

// pass adds the cost of changing a retention rule. The change runs one step of the rule's background pass over its keys, which
// may copy values.
func (k *costEstimate) pass(r *retention.Rule) {
	if r != nil && r.Holding() {
		k.CopyBytes += int64(k.p.m.limits.retention.CopyBytes)
	}
}
