package buckets

import (
	"bytes"
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A background purge takes several steps. Its first step stores the remaining work in the bucket's row. Ordinary steps, which the
// client or the leader proposes, then delete the keys and advance the cursor in that row. A bucket is in one of these states:
//
//	                          +------------+
//	        +-------(1)-------|    idle    |-------(2)-------+
//	        |                 +------------+                 |
//	        |                    ^      ^                    |
//	        v                    |      |                    v
//	 +--------------+            |      |            +---------------+
//	 |    stored    |----(4)-----+      +-----(4)----|    hiding     |
//	 | Bucket.Purge |                                |  PurgingFrom  |
//	 |              |--------------(2)-------------->|               |
//	 +--------------+                                +---------------+
//	     |      ^                                        |       ^
//	     +-(3)--+                                        +(2, 3)-+
//
//	(1) The first step of a purge leaves keys for further steps. Bucket.Purge is the request for the next step.
//	(2) The first bulk step of a purge of all entries of a large bucket restarts the bucket's rule, which then hides
//	    those entries. This purge includes any purge in progress, and replaces it.
//	(3) A step deletes keys, and moves the cursor if it has left none of the purge's keys behind.
//	(4) A step reaches the end of the range. In the state hiding, that must be a step that deletes nothing.
//
// A purge that ends with its first step, or whose request does not set Background, stores nothing in the bucket's row. In the
// states "stored" and "hiding" of the diagram above, a purge that could need transition (1) is refused with errRemoving. Deleting
// the bucket ends the purge in any state: see delete.go.
//
// A restore replays the steps from the journal. The backup's events delete the keys, so a replayed step removes only
// older entries and markers. The flags of the journaled request say which transition the step has made:
//
//	state            flags of the step                    what the replay does
//	idle             bulk and background, with before     (1), with the cursor at the beginning of the range
//	any              bulk and background, without before  (2), with the cursor at the beginning of the bucket
//	idle or stored   bulk                                 restarts the rule without hiding, and keeps the state
//	any              none                                 keeps the state, and does not move the cursor
//	stored, hiding   background                           (4)
//
// If a restore stops before the last step of a purge, the new cluster's leader repeats the steps from the last cursor that the
// backup has. That is the cursor in the bucket's saved row, or else the beginning of the range.

// hiding reports whether a purge is in progress during which the bucket's retention rule hides the keys that have yet to be
// deleted.
func (b *storedBucket) hiding() bool { return len(b.PurgingFrom) > 0 }

// purgeStep returns the request that continues the bucket's purge in the background, or nil. b may be nil.
func (b *storedBucket) purgeStep(rules *retention.Rules) *kvpb.BucketPurgeRequest {
	if b == nil {
		return nil
	}
	if !b.hiding() {
		return proto.CloneOf(b.Purge)
	}
	rule := rules.Find(b.prefix, true)
	if rule == nil {
		return nil
	}
	return &kvpb.BucketPurgeRequest{Bucket: b.Name, From: b.PurgingFrom, Before: rule.Since.Revision + 1}
}

// removalStep is like purgeStep, but also describes a deletion in progress, as a purge of all keys from its cursor on, without
// Before.
func (b *storedBucket) removalStep(rules *retention.Rules) *kvpb.BucketPurgeRequest {
	if b.deleting() {
		return &kvpb.BucketPurgeRequest{Bucket: b.Name, From: b.DeletingFrom}
	}
	return b.purgeStep(rules)
}

// RemovalSteps returns the request for the next step of each deletion or purge in progress. See removalStep.
func (all Set) RemovalSteps(removals Removals, rules *retention.Rules) (steps []*kvpb.BucketPurgeRequest) {
	for _, r := range removals {
		steps = append(steps, all[r.bucket].removalStep(rules))
	}
	return steps
}

// beginBulkPurge does the first step of a bulk purge of all entries. For a small bucket, it does nothing and returns nil.
func (a *Applier) beginBulkPurge(in *storedBucket, rule *retention.Rule, r *kvpb.BucketPurgeRequest) (resp *kvpb.BucketPurgeResponse, err error) {
	keys, begun := rule.Keys, proto.CloneOf(r)
	if in.hiding() { // the restarted retention rule must also hide the keys that the old rule hides
		begun.Background = true
	} else if r.Background && !a.store.Command().Replayed {
		keys, err = a.rules.Writer().LiveKeys(rule)
		begun.Background = keys > int64(BulkFactor*a.StepKeys)
		if a.has(capability.GuardedRemovals) && a.restarts(rule) {
			begun.Background = true
		}
	}
	if err != nil || (!begun.Background && !a.restarts(rule)) {
		return nil, err
	}
	resp, err = a.restart(rule, &command.Command{Op: &command.Command_BucketPurge{BucketPurge: begun}})
	if !begun.Background {
		return resp, err
	}
	if r.Background {
		resp.Background, resp.Purged = true, resp.Purged+keys
	}
	return resp, cmp.Or(err, a.storePurge(in, []byte(in.prefix), nil))
}

// purgeToStore returns the request to store in the bucket's row if r turns out to need more than one step. It returns nil if r
// would not be continued in the background.
func (a *Applier) purgeToStore(r *kvpb.BucketPurgeRequest) *kvpb.BucketPurgeRequest {
	now := a.store.Command()
	whole := r.Keep == 0 && len(r.From) == 0 && len(r.To) == 0
	if now.Replayed {
		whole = r.Bulk
	} else if !a.has(capability.GuardedRemovals) {
		return nil
	}
	if !r.Background || !whole {
		return nil
	}
	filter := bucket.NewFilter(r.Bucket, r.Filter)
	if len(filter.End) == 0 { // the filter selects a single key
		return nil
	}
	before := min(cmp.Or(r.Before, now.Revision+1), now.Revision+1)
	return &kvpb.BucketPurgeRequest{Bucket: r.Bucket, Filter: r.Filter, From: filter.Key, Before: before}
}

// advancePurge moves the cursor of the purge in progress past the keys of the step r, unless that step has skipped keys that the
// purge must delete. It reports whether the purge has ended.
//
// If the bucket's retention rule hides the purged keys, only a step that deletes nothing can end the purge, because the rule
// records deletes after the command has been applied.
func (a *Applier) advancePurge(in *storedBucket, rule *retention.Rule, purge, r *kvpb.BucketPurgeRequest, step *kvpb.BucketPurgeResponse) (ended bool, err error) {
	switch {
	case a.store.Command().Replayed:
		ended = r.Background
	case !continues(r, purge):
	case bytes.Compare(step.Next, purge.From) <= 0:
		ended = step.Next == nil && (step.Purged == 0 || !in.hiding())
	case in.hiding():
		return false, a.storePurge(in, step.Next, nil)
	default:
		purge.From = step.Next
		return false, a.storePurge(in, nil, purge)
	}
	if !ended {
		return false, nil
	}
	if in.hiding() {
		a.rules.Writer().EndPurge(rule)
	}
	return true, a.storePurge(in, nil, nil)
}

// storePurge stores the progress of a background purge in the bucket's row. hiddenFrom is the cursor of a purge whose keys the
// retention rule hides, and purge is the next step of any other purge. If both are nil, the purge has ended.
func (a *Applier) storePurge(in *storedBucket, hiddenFrom []byte, purge *kvpb.BucketPurgeRequest) error {
	next := proto.CloneOf(in.Bucket)
	next.PurgingFrom, next.Purge = hiddenFrom, proto.CloneOf(purge)
	return a.storeBucket(next)
}
