package buckets

import (
	"bytes"
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
)

// A purge in the background takes effect with its first step, which restarts the bucket's rule so that it hides the
// purged keys, and stores a cursor in the bucket's row. Ordinary steps, of the client or the leader, then delete
// the keys and move the cursor.
//
// In the journal, background marks the first step and the last. A restore that stops between them starts the deletes over.

func (b *stored) purging() bool { return len(b.PurgingFrom) > 0 }

// PurgeStep returns the request that continues a purge in the background, or nil if none is in progress.
func (all Set) PurgeStep(rules *retained.Rules) (step *kvpb.BucketPurgeRequest) {
	for name, b := range all {
		if !b.purging() || step != nil && step.Bucket < name {
			continue
		}
		if rule := rules.Find(b.prefix, true); rule != nil {
			step = &kvpb.BucketPurgeRequest{Bucket: name, From: b.PurgingFrom, Before: rule.Since.Revision + 1}
		}
	}
	return step
}

// beginBulkPurge does the first step of a bulk purge of all entries. For a small bucket, it does nothing and returns nil.
func (a *Applier) beginBulkPurge(in *stored, rule *retained.Rule, r *kvpb.BucketPurgeRequest) (resp *kvpb.BucketPurgeResponse, err error) {
	keys, begun := rule.Keys, proto.CloneOf(r)
	if in.purging() { // the next rule must hide those keys too
		begun.Background = true
	} else if r.Background && !a.store.Command().Replayed {
		keys, err = a.rules.Writer().LiveKeys(rule)
		begun.Background = keys > int64(BulkFactor*a.StepKeys)
	}
	if err != nil || !begun.Background && !a.restarts(rule) {
		return nil, err
	}
	resp, err = a.restart(rule, &command.Command{Op: &command.Command_BucketPurge{BucketPurge: begun}})
	if !begun.Background {
		return resp, err
	}
	if r.Background {
		resp.Background, resp.Purged = true, resp.Purged+keys
	}
	return resp, cmp.Or(err, a.storePurge(in, []byte(in.prefix)))
}

// advancePurge moves the cursor past the keys of a step, if that has left no hidden ones. It reports whether the purge
// has ended. That takes a step without deletes, because the rule records those after the command.
func (a *Applier) advancePurge(in *stored, rule *retained.Rule, r *kvpb.BucketPurgeRequest, step *kvpb.BucketPurgeResponse) (ended bool, err error) {
	switch {
	case a.store.Command().Replayed:
		ended = r.Background
	case !unfiltered(r), r.Before > 0 && r.Before <= rule.Since.Revision, bytes.Compare(r.From, in.PurgingFrom) > 0:
	case bytes.Compare(step.Next, in.PurgingFrom) > 0:
		return false, a.storePurge(in, step.Next)
	default:
		ended = step.Next == nil && step.Purged == 0
	}
	if !ended {
		return false, nil
	}
	a.rules.Writer().EndPurge(rule)
	return true, a.storePurge(in, nil)
}

// storePurge records the key at which a purge continues, or nil.
func (a *Applier) storePurge(in *stored, cursor []byte) error {
	next := proto.CloneOf(in.Bucket)
	next.PurgingFrom = cursor
	return a.storeBucket(next)
}
