package mvcc

import (
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// A large lease ends in one revision, which is written in parts. Apply lists its events only if they are few.
func TestEndOfALargeLease(t *testing.T) {
	const format = "lock%04d/0000000000000007"
	for keys, listed := range map[int]int{40: 40, 500: 0} {
		f, cost := deferringFixture(t, 7)
		f.limits.leaseKeys = 10
		f.setUp(`1 x lease_grant { id: 7 ttl_millis: 5000 }`)
		f.putMany(keys, format, nil, 7)
		f.putMany(1, "other%d", nil, 0)
		before, all := f.Published(), &kvpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
		cost.largestWrite = 0
		applied, err := f.Apply([]Entry{{Index: before.Index + 1, Term: 1, Time: 1e18, Commands: []*command.Command{
			parse(t, `lease_revoke { id: 7 }`, &command.Command{}),
			parse(t, `put { key: "refused" lease: 7 }`, &command.Command{}), // its rollback must not undo the deletes
			parse(t, `delete_range { key: "l" range_end: "m" }`, &command.Command{}),
		}}})
		must(t, err)
		p, results := f.Published(), applied.Results[0]
		revoked, again := results[0].Response.(*kvpb.LeaseRevokeResponse), results[2].Response.(*kvpb.DeleteRangeResponse)
		if revoked.Deleted != int64(keys) || again.Deleted != 0 || p.Revision != before.Revision+1 || cost.largestWrite > 200 {
			t.Errorf("%d keys: %v, then %v, with %d rows in one write", keys, revoked, again, cost.largestWrite)
		}
		var unlisted Unlisted
		if listed == 0 {
			unlisted = Unlisted{p.Revision, p.Revision}
		}
		if len(applied.Events) != listed || p.Unlisted != unlisted {
			t.Errorf("%d keys: %d events, %+v", keys, len(applied.Events), p.Unlisted)
		}
		left, err := p.Range(all)
		must(t, err)
		if rows := f.stateKeys(stored.PrefixAttachment); len(left.Kvs) != 1 || left.Count != 1 || rows != 0 {
			t.Errorf("%d keys: %d are left, %d counted and %d attached", keys, len(left.Kvs), left.Count, rows)
		}
		page, err := p.Events(EventQuery{After: api.End(before.Revision)})
		must(t, err)
		if len(page.Events) != keys {
			t.Fatalf("%d keys: the history has %d events", keys, len(page.Events))
		}
		for sub, e := range page.Events {
			if !isDelete(e) || e.Sub != int64(sub) || e.Last != (sub == keys-1) || string(e.Kv.Key) != fmt.Sprintf(format, sub) {
				t.Fatalf("%d keys: event %d is %v", keys, sub, e)
			}
		}
	}
}
