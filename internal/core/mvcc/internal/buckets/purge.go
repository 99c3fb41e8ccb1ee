package buckets

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/bucket"
	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// purgeBucket does one step of a purge.
func (a *Applier) purgeBucket(r *kvpb.BucketPurgeRequest) (*kvpb.BucketPurgeResponse, error) {
	in := a.buckets.live(r.Bucket)
	if in == nil {
		return nil, errNoBucket(r.Bucket)
	}
	rule, err := in.rule(a.rules.Rules())
	if err != nil {
		return nil, err
	}
	if r.Bulk && purgesAll(r) {
		if resp, err := a.beginBulkPurge(in, rule, r); resp != nil || err != nil {
			return resp, err
		}
	}
	running, begun := in.purgeStep(a.rules.Rules()), a.purgeToStore(r)
	filter, from, end := purgeRange(r)
	if running != nil && begun != nil && !a.store.Command().Replayed {
		if err := a.requireOneStep(rule, in.Name, from, end); err != nil {
			return nil, err
		}
	}
	if len(r.To) > 0 && bytes.Compare(r.To, end) < 0 {
		end = r.To
	}
	resp := &kvpb.BucketPurgeResponse{}
	drop := retention.Drop{Keep: r.Keep, Before: r.Before, Markers: true, Match: filter.Match}
	if resp.Purged, resp.Next, err = a.rules.Drop(rule, from, end, drop); err != nil {
		return nil, err
	}
	stop := resp.Next // the end of the range that the step has changed
	if stop != nil {
		end = stop
	}
	deleted := false
	if r.Keep == 0 && r.Bulk && resp.Purged == 0 { // only if Drop has removed nothing, because a deferred delete cannot change the rows that Drop has written
		deleted, err = a.deleteRun(rule, from, end, drop, resp)
	}
	if r.Keep == 0 && !deleted && err == nil {
		err = a.deleteOwned(rule, from, end, drop, resp)
	}
	began, ended := false, false
	switch {
	case err != nil:
	case begun != nil && a.store.Command().Replayed:
		err = a.storePurge(in, nil, begun)
	case begun != nil && resp.Next != nil:
		begun.From = resp.Next
		began, err = true, a.storePurge(in, nil, begun)
	case running != nil:
		ended, err = a.advancePurge(in, rule, running, r, resp)
	}
	// From cluster version 4 on, even a step that found nothing is journaled, because a restored state may still have versions
	// that a sweep had already removed in this cluster.
	old := !capability.FullJournal.At(a.version())
	resp.Revision = a.store.Command().CurrentRevision()
	if resp.Purged > 0 || !old {
		done := proto.CloneOf(r)
		done.Bulk, done.Background = began, began || ended
		if began {
			done.Before = begun.Before
		}
		if old { // before cluster version 4, the journal records where the deletion of live keys stopped: see correctPurge
			stop = resp.Next
		}
		if stop != nil {
			done.To = stop
		}
		a.store.Journal(&command.Command{Op: &command.Command_BucketPurge{BucketPurge: done}})
	}
	return resp, err
}

// requireOneStep refuses a purge that may need more than one step. It is called while another purge is in progress, because a
// bucket's row can store the progress of only one purge.
func (a *Applier) requireOneStep(rule *retention.Rule, name string, from, end []byte) error {
	atOnce, err := a.rules.Writer().DropsAtOnce(rule, from, end)
	if err != nil {
		return err
	}
	if !atOnce {
		return errRemoving(name)
	}
	left := a.StepKeys
	return a.store.Scan(from, end, func(key []byte, _ Key) (bool, error) {
		if left <= 0 {
			return false, errRemoving(name)
		}
		left -= StepWeight(a.store.Command().Roster, key)
		return true, nil
	})
}

// deleteOwned deletes the keys in [from, end) that drop selects and that were created through a bucket. Before cluster version 4,
// the keys must have been created through this very bucket.
//
// It counts the deleted keys in resp. If there are too many keys for one step, it sets resp.Next to the first key that it has not
// visited.
func (a *Applier) deleteOwned(rule *retention.Rule, from, end []byte, drop retention.Drop, resp *kvpb.BucketPurgeResponse) error {
	if a.store.Command().Replayed { // the backup's events have already deleted the keys
		return nil
	}
	a.rules.Marking = retention.Marking{NoMarker: true}
	left, newest := a.StepKeys, int64(0)
	err := a.store.Scan(from, end, func(key []byte, k Key) (bool, error) {
		if left <= 0 {
			resp.Next = bytes.Clone(key)
			return false, nil
		}
		left -= StepWeight(a.store.Command().Roster, key)
		if !drop.Match(key) {
			return true, nil
		}
		rec, err := k.Record()
		switch {
		case err != nil || (drop.Before > 0 && rec.Mod >= drop.Before):
			return true, err
		case !rec.Owned || (rec.Create <= rule.Since.Revision && !capability.BucketSweeps.At(a.version())):
			resp.Adopted++
			return true, nil
		}
		resp.Purged, newest = resp.Purged+1, max(newest, rec.Mod)
		return true, k.Purge()
	})
	if err != nil {
		return err
	}
	if resp.Next != nil {
		end = resp.Next
	}
	return a.rules.Writer().Survey(rule, from, end, newest)
}

// purgesAll reports whether a request begins a purge of all entries.
func purgesAll(r *kvpb.BucketPurgeRequest) bool {
	return allKeys(r) && r.Keep == 0 && r.Before == 0 && len(r.From) == 0 && len(r.To) == 0
}

// allKeys reports whether the filter of a purge is the whole bucket.
func allKeys(r *kvpb.BucketPurgeRequest) bool {
	return len(r.Filter) == 0 || string(r.Filter) == api.BucketPrefix(r.Bucket)+">"
}

// purgeRange returns the filter of a purge and the range of its keys, from r.From on.
func purgeRange(r *kvpb.BucketPurgeRequest) (filter bucket.Filter, from, end []byte) {
	filter = bucket.NewFilter(r.Bucket, r.Filter)
	from, end = (bucket.Filters{filter}).Range()
	if bytes.Compare(r.From, from) > 0 {
		from = r.From
	}
	return filter, from, end
}

// StepWeight returns how much a key counts toward the limit of a step of a bucket's purge or deletion. Long keys count as
// several, which keeps the step within mvcc.DeleteAllowanceBytes.
func StepWeight(r *command.Roster, key []byte) int {
	if !capability.BucketSweeps.In(r) {
		return 1
	}
	return 1 + len(key)/128
}
