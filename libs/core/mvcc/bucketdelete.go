package mvcc

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/bucket"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/roster"
)

// errBucketBeingDeleted is not remembered with a message id, so that a retry can succeed.
var errBucketBeingDeleted = api.Errorf(api.KindUnavailable, "the keys of a deleted bucket with that name are still being removed: try again")

// cursor is the key at which the bucket's deletion continues, or nil.
func (b *storedBucket) cursor() []byte {
	if b == nil {
		return nil
	}
	return b.DeletingFrom
}

func (b *storedBucket) deleting() bool { return len(b.cursor()) > 0 }

// live returns a bucket, or nil if it does not exist or is being deleted.
func (all buckets) live(name string) *storedBucket {
	if b := all[name]; !b.deleting() {
		return b
	}
	return nil
}

// DeletionStep returns the request that continues the deletion of a bucket, or nil if none is in
// progress. A leader proposes it, because the client that began the deletion may be gone.
func (p *Published) DeletionStep() (step *kvpb.BucketDeleteRequest) {
	for name, b := range p.buckets {
		if b.deleting() && (step == nil || name < step.Bucket) {
			step = &kvpb.BucketDeleteRequest{Bucket: name, From: bucket.Continue(name)}
		}
	}
	return step
}

// deleteBucket does one step of a bucket's deletion. The first one hides the bucket, so no key can
// be created through it behind the cursor. The last one removes its row and its rule, whose
// remaining rows sweeps then delete. The journal has these two steps.
func (b *batch) deleteBucket(r *kvpb.BucketDeleteRequest) (*kvpb.BucketPurgeResponse, error) {
	in, token := b.buckets[r.Bucket], bucket.Continue(r.Bucket)
	continues := bytes.Equal(r.From, token)
	switch {
	case b.repeating && continues && in != nil:
		return &kvpb.BucketPurgeResponse{}, b.storeDeletion(in, []byte(in.prefix))
	case b.repeating || b.roster.GetVersion() < roster.Version4:
		return b.deleteBucketFrom(in, r.From, r) // the bucket takes writes until the last step
	case continues && !in.deleting(): // finished; a bucket with that name is a new one
		return &kvpb.BucketPurgeResponse{Revision: b.meta.revision}, nil
	}
	resp, err := b.deleteBucketFrom(in, in.cursor(), &kvpb.BucketDeleteRequest{Bucket: r.Bucket})
	if err != nil || resp.Next == nil {
		return resp, err
	}
	if !in.deleting() {
		b.effect = &command.Command{Op: &command.Command_BucketDelete{BucketDelete: &kvpb.BucketDeleteRequest{Bucket: r.Bucket, From: token}}}
	}
	cursor := resp.Next
	resp.Next = token
	return resp, b.storeDeletion(in, cursor)
}

// storeDeletion records the key at which a bucket's deletion continues.
func (b *batch) storeDeletion(in *storedBucket, cursor []byte) error {
	next := proto.CloneOf(in.Bucket)
	next.DeletingFrom = cursor
	return b.storeBucket(next)
}

// deleteBucketFrom deletes some keys of a bucket from a key on. With the last of them, it removes
// the bucket, and has the journal record r.
func (b *batch) deleteBucketFrom(in *storedBucket, from []byte, r *kvpb.BucketDeleteRequest) (*kvpb.BucketPurgeResponse, error) {
	if in == nil {
		return nil, errNoBucket(r.Bucket)
	}
	rule, err := in.rule(b.rules)
	if err != nil {
		return nil, err
	}
	all := bucket.NewFilter(r.Bucket, nil)
	if len(from) == 0 {
		from = all.Key
	}
	resp, end := &kvpb.BucketPurgeResponse{}, all.End
	if resp.Next, err = b.nextDeletionStep(rule, from, end); err != nil {
		return nil, err
	} else if resp.Next != nil {
		end = resp.Next
	}
	if err = b.deleteOwned(rule, from, end, retained.Drop{Match: all.Match}, resp); err == nil && resp.Next == nil {
		b.effect = &command.Command{Op: &command.Command_BucketDelete{BucketDelete: r}}
		err = b.removeBucket(in)
	}
	resp.Revision = b.currentRevision()
	return resp, err
}

// nextDeletionStep returns the key at which the step after this one begins, or nil if this is the
// last. Other steps remove the older entries of their keys too, so those count toward the limit.
func (b *batch) nextDeletionStep(rule *retained.Rule, from, end []byte) (next []byte, err error) {
	limit, keys, entries, last := b.m.limits.purgeKeys, 0, 0, true
	err = b.src.scan(from, end, false, func(i *item) (bool, error) {
		weight := stepWeight(b.roster, i.key)
		if keys, last = keys+weight, keys < limit; entries < limit {
			rows, err := b.retainer().Rows(rule, i.key)
			entries += weight * (1 + int(rows))
			return true, err
		}
		if next == nil {
			next = bytes.Clone(i.key)
		}
		return last, nil
	})
	if last || b.repeating {
		return nil, err
	}
	return next, err
}
