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

// cursor is the key at which the bucket's deletion continues, or nil.
func (b *storedBucket) cursor() []byte {
	if b == nil {
		return nil
	}
	return b.DeletingFrom
}

func (b *storedBucket) deleting() bool { return len(b.cursor()) > 0 }

// live returns a bucket, or nil if it does not exist or is being deleted.
func (all Set) live(name string) *storedBucket {
	if b := all[name]; !b.deleting() {
		return b
	}
	return nil
}

// DeletionStep returns the request that continues the deletion of a bucket, or nil if none is in
// progress.
func (all Set) DeletionStep() (step *kvpb.BucketDeleteRequest) {
	for name, b := range all {
		if b.deleting() && (step == nil || name < step.Bucket) {
			step = &kvpb.BucketDeleteRequest{Bucket: name, From: bucket.Continue(name)}
		}
	}
	return step
}

// deleteBucket does one step of a bucket's deletion. The first step hides the bucket, so that no key can be created through the
// bucket in the range that the deletion has already passed. The last step removes the bucket's row and its retention rule, and
// sweeps then delete the rule's remaining rows. Only the first and the last step are journaled.
func (a *Applier) deleteBucket(r *kvpb.BucketDeleteRequest) (*kvpb.BucketPurgeResponse, error) {
	in, token := a.buckets[r.Bucket], bucket.Continue(r.Bucket)
	continues := bytes.Equal(r.From, token)
	if r.Bulk && in != nil && !in.deleting() && (!continues || a.store.Command().Replayed) {
		if rule := a.rules.Rules().Find(in.prefix, true); rule != nil && a.restarts(rule) {
			begun := &kvpb.BucketDeleteRequest{Bucket: r.Bucket, From: token, Bulk: true}
			resp, err := a.restart(rule, &command.Command{Op: &command.Command_BucketDelete{BucketDelete: begun}})
			resp.Next, resp.Purged = token, 0 // the response to a deletion counts only keys, and this step has deleted none
			return resp, cmp.Or(err, a.storeDeletion(in, []byte(in.prefix)))
		}
	}
	switch {
	case a.store.Command().Replayed && continues && in != nil:
		return &kvpb.BucketPurgeResponse{}, a.storeDeletion(in, []byte(in.prefix))
	case a.store.Command().Replayed || !capability.BucketSweeps.At(a.version()):
		return a.deleteBucketFrom(in, r.From, r, false) // in this older form of deletion, the bucket accepts writes until the last step
	case continues && !in.deleting(): // the deletion has finished; any bucket with this name is a new one
		return &kvpb.BucketPurgeResponse{Revision: a.store.Command().Revision}, nil
	}
	resp, err := a.deleteBucketFrom(in, in.cursor(), &kvpb.BucketDeleteRequest{Bucket: r.Bucket}, r.Bulk)
	if err != nil || resp.Next == nil {
		return resp, err
	}
	if !in.deleting() {
		a.store.Journal(&command.Command{Op: &command.Command_BucketDelete{BucketDelete: &kvpb.BucketDeleteRequest{Bucket: r.Bucket, From: token}}})
	}
	cursor := resp.Next
	resp.Next = token
	return resp, a.storeDeletion(in, cursor)
}

// storeDeletion records the key at which a bucket's deletion continues.
func (a *Applier) storeDeletion(in *storedBucket, cursor []byte) error {
	next := proto.CloneOf(in.Bucket)
	next.DeletingFrom, next.PurgingFrom, next.Purge = cursor, nil, nil
	return a.storeBucket(next)
}

// deleteBucketFrom deletes one step's share of a bucket's keys, starting at from. If no keys remain, it removes the bucket, and
// records r in the journal.
func (a *Applier) deleteBucketFrom(in *storedBucket, from []byte, r *kvpb.BucketDeleteRequest, bulk bool) (*kvpb.BucketPurgeResponse, error) {
	if in == nil {
		return nil, errNoBucket(r.Bucket)
	}
	rule, err := in.rule(a.rules.Rules())
	if err != nil {
		return nil, err
	}
	all := bucket.NewFilter(r.Bucket, nil)
	if len(from) == 0 {
		from = all.Key
	}
	resp, drop, deleted := &kvpb.BucketPurgeResponse{}, retention.Drop{Match: all.Match}, false
	if bulk && rule.Counts.Versions-rule.Keys <= int64(a.StepKeys) { // few older entries are left; deleteRun would not count them toward the step's limit
		deleted, err = a.deleteRun(rule, from, all.End, drop, resp)
	}
	if !deleted && err == nil {
		end := all.End
		if resp.Next, err = a.nextDeletionStep(rule, from, end); err != nil {
			return nil, err
		} else if resp.Next != nil {
			end = resp.Next
		}
		err = a.deleteOwned(rule, from, end, drop, resp)
	}
	if err == nil && resp.Next == nil {
		a.store.Journal(&command.Command{Op: &command.Command_BucketDelete{BucketDelete: r}})
		err = a.removeBucket(in)
	}
	resp.Revision = a.store.Command().CurrentRevision()
	return resp, err
}

// nextDeletionStep returns the key at which the next step of a bucket's deletion begins, or nil if this step is the last. Every
// step but the last also removes the older entries of its keys, so those entries count toward the step's limit.
func (a *Applier) nextDeletionStep(rule *retention.Rule, from, end []byte) (next []byte, err error) {
	limit, keys, entries, last := a.StepKeys, 0, 0, true
	err = a.store.Scan(from, end, func(key []byte, _ Key) (bool, error) {
		weight := StepWeight(a.store.Command().Roster, key)
		keys, last = keys+weight, keys < limit
		if entries < limit {
			rows, err := a.rules.Writer().Rows(rule, key)
			entries += weight * (1 + int(rows))
			return true, err
		}
		if next == nil {
			next = bytes.Clone(key)
		}
		return last, nil
	})
	if last || a.store.Command().Replayed {
		return nil, err
	}
	return next, err
}
