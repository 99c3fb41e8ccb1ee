package buckets

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Most of the work of removing a key is in the bucket's retention rule. So the first bulk step of emptying a large bucket only
// restarts the rule, which means replacing it by an empty rule. Sweeps delete the old rule's rows later. The new rule has no rows
// for the existing keys that it has not indexed (adopted) yet, so the following steps can delete runs of adjacent keys as ranges.
//
// In the journal, the flag Bulk is set only on a step that has restarted the retention rule, or has stored a purge in the
// bucket's row.

// BulkFactor is how many times more keys a bulk step of a purge or deletion may delete than an ordinary step. It is bounded
// because a backup must hold all events of a revision in one page.
const BulkFactor = 16

// restarts reports whether the first bulk step of emptying a bucket replaces the bucket's retention rule by an empty one.
func (a *Applier) restarts(rule *retention.Rule) bool {
	return a.store.Command().Replayed || rule.Counts.Versions > int64(2*a.StepKeys)
}

// restart removes all entries of a bucket except the current values, by replacing its retention rule by an empty one. It records
// c in the journal.
func (a *Applier) restart(rule *retention.Rule, c *command.Command) (*kvpb.BucketPurgeResponse, error) {
	now := a.store.Command()
	resp := &kvpb.BucketPurgeResponse{Revision: now.Revision, Purged: rule.Counts.Versions - rule.Keys}
	if !now.Replayed {
		resp.Next = []byte(rule.Prefix)
	}
	a.store.Journal(c)
	return resp, a.rules.Writer().Restart(rule, now.Revision, c.GetBucketPurge().GetBackground())
}

// deleteRun is a faster form of deleteOwned. It finds the consecutive keys at the start of [from, end) that the bucket owns and
// that drop selects, and deletes them as one range. If an ordinary step could delete that many keys, deleteRun changes nothing
// and returns false.
func (a *Applier) deleteRun(rule *retention.Rule, from, end []byte, drop retention.Drop, resp *kvpb.BucketPurgeResponse) (bool, error) {
	if a.store.Command().Replayed { // the backup's events have already deleted the keys
		return false, nil
	}
	var next []byte
	var newest int64
	keys, weight, members := 0, 0, a.store.Command().Roster
	err := a.store.Scan(from, end, func(key []byte, k Key) (bool, error) {
		rec, err := k.Record()
		if err != nil || !rec.Owned || !drop.Match(key) || (drop.Before > 0 && rec.Mod >= drop.Before) || weight >= BulkFactor*a.StepKeys {
			next = bytes.Clone(key)
			return false, err
		}
		k.Select()
		keys, weight, newest = keys+1, weight+StepWeight(members, key), max(newest, rec.Mod)
		return true, nil
	})
	if err != nil || weight <= a.StepKeys {
		return false, err
	}
	if next != nil {
		end, resp.Next = next, next
	}
	resp.Purged += int64(keys)
	a.rules.Marking = retention.Marking{NoMarker: true, Bulk: true}
	a.store.PurgeRange(from, end)
	return true, a.rules.Writer().Survey(rule, from, end, newest)
}
