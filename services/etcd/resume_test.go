package etcd

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A watch resumes across a compaction only if it has provably missed nothing.
func TestResumeAcrossCompaction(t *testing.T) {
	s, ctx := startStack(t), testContext(t)
	do := func(ops ...clientv3.Op) int64 {
		t.Helper()
		resp, err := s.etcd.Txn(ctx).Then(ops...).Commit()
		must.OK(t, err)
		return resp.Header.Revision
	}
	put := func(key string) clientv3.Op { return clientv3.OpPut(key, "v") }
	do(put("deleted/")) // an unchanged first key says nothing about its range
	from := 1 + do(put("quiet/1"), put("changed/1"), put("deleted/1"), put("deleted/2"))
	do(put("changed/1"), put("transient/1"))
	do(clientv3.OpDelete("deleted/1"), clientv3.OpDelete("transient/1"))
	compacted := do(put("edge/1"))
	if _, err := s.kvorum.Compact(ctx, compacted, true); err != nil { // not through the gateway
		t.Fatal(err)
	}
	do(put("other"))
	next := do(put("quiet/1"), put("changed/1"), put("deleted/1"), put("transient/1"), put("absent/1"))
	// want has the first revision of the watches that resume; all others must be cancelled.
	check := func(when string, want map[string]int64) {
		for _, prefix := range []string{"quiet/", "changed/", "deleted/", "transient/", "absent/", "edge/"} {
			for key, end := range map[string]string{prefix: clientv3.GetPrefixRangeEnd(prefix), prefix + "1": ""} {
				r := <-s.etcd.Watch(ctx, key, clientv3.WithRange(end), clientv3.WithRev(from))
				var got int64
				if len(r.Events) > 0 {
					got = r.Events[0].Kv.ModRevision
				}
				if got != want[key] || errors.Is(r.Err(), rpctypes.ErrCompacted) != (got == 0) {
					t.Errorf("%s, %s: revision %d, error %v; want revision %d", when, key, got, r.Err(), want[key])
				}
			}
		}
	}
	check("with the events in memory", map[string]int64{
		"quiet/": next, "quiet/1": next, "absent/": next, "absent/1": next, "edge/": compacted, "edge/1": compacted,
	})
	for i := range 10 {
		do(clientv3.OpPut(fmt.Sprint("filler", i), strings.Repeat("v", 1<<20)))
	}
	check("without them", map[string]int64{"quiet/": next, "quiet/1": next, "absent/": next, "absent/1": next})
	must.OK(t, must.Err(s.etcd.Compact(ctx, next-1)))
	check("after a client's compaction", nil)
}
