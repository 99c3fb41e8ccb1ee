package cluster

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

// A follower that is over its quota has the leader refuse what grows the store, until
// enough of it is deleted.
func TestQuota(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx, cl := bounded(t), c.Client()
	fill(t, ctx, cl, 250)
	follower := (c.Leader() + 1) % 3
	p := c.Nodes[follower]
	p.Restart("--quota-bytes", "20000000")
	alarmed := func(ctx context.Context) bool {
		s := c.Status(ctx, cl, follower)
		return s != nil && slices.Contains(s.Alarms, string(api.KindNoSpace))
	}
	c.Until("the alarm", alarmed)
	c.AwaitStatus("the node to be ready despite its alarm", cl, follower, func(s *kvpb.StatusResponse) bool {
		return s.GetReady() && slices.Contains(s.Alarms, string(api.KindNoSpace))
	})
	c.Until("the leader to refuse a put", func(ctx context.Context) bool {
		_, err := cl.Put(ctx, "/new", nil)
		if err != nil && (api.KindOf(err) != api.KindNoSpace || !strings.Contains(err.Error(), "(--quota-bytes) of "+p.Name+" is exceeded")) {
			t.Fatal(err)
		}
		return err != nil
	})
	if _, err := cl.Get(ctx, "/large/0"); err != nil {
		t.Error(err)
	}
	empty(t, ctx, cl)
	c.Until("the alarm to end", func(ctx context.Context) bool { return !alarmed(ctx) })
	c.AwaitPut("a put to be taken", cl, "/new", nil)
}

// A put that does not fit is refused at once, however much was put just before, and what
// fits is taken once the alarm has ended.
func TestQuotaOfLargePuts(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--quota-bytes", "2000000"}})
	cl := c.Client()
	s, large := shellOf(t, cl), strings.Repeat("v", 1_200_000) // a client would repeat what takes long
	if _, err := s.ask("kv.put.first", large); err != nil {
		t.Fatal(err)
	}
	if _, err := s.ask("kv.put.second", large); err == nil || err.Kind != api.KindNoSpace {
		t.Errorf("the second put: %v", err)
	}
	c.AwaitPut("a small put to be taken", cl, "/small", nil)
}

// Who is told that a node has given space back can use it at once, also where the leader
// had refused writes because of another node.
func TestQuotaAfterDefragment(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string]int{"the leader": 1, "a follower": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := harness.Start(t, harness.Options{Nodes: nodes})
			ctx, cl := bounded(t), c.Client()
			s, large := shellOf(t, cl), strings.Repeat("v", 1_000_000)
			full := c.Nodes[(c.Leader()+1)%nodes]
			full.Restart("--quota-bytes", "20000000")
			c.Leader()
			for range 3 {
				c.Until("a put to be refused", func(context.Context) bool {
					_, err := s.ask("kv.put.large", large)
					return err != nil && err.Kind == api.KindNoSpace
				})
				empty(t, ctx, cl)
				must.OK(t, must.Err(cl.Defragment(ctx, full.Name)))
				if _, err := s.ask("kv.put.new", ""); err != nil {
					t.Errorf("after the space is free: %v", err)
				}
			}
		})
	}
}

// Compacted history is removed before it fills the quota, without a defragmentation.
func TestCompactedHistoryFreesQuota(t *testing.T) {
	t.Parallel()
	const quota = 40_000_000
	c := harness.Start(t, harness.Options{Nodes: 1, NodeFlags: []string{"--quota-bytes", strconv.Itoa(quota)}})
	ctx, cl := bounded(t), c.Client()
	value := make([]byte, 1_000_000)
	for range 3 {
		for range 25 {
			must.OK(t, must.Err(cl.Put(ctx, "/large", value)))
		}
		must.OK(t, must.Err(cl.Compact(ctx, c.Status(ctx, cl, 0).GetRevision(), false)))
		// Wait for the end of the run too: what is written before then counts as left over, and delays the next run.
		c.AwaitStatus("the history to be removed", cl, 0, func(s *kvpb.StatusResponse) bool {
			return s.GetStateBytes() < quota/4 && len(s.GetTasks()) == 0
		})
	}
	if log := c.Nodes[0].Log(); strings.Contains(log, "quota is exceeded") {
		t.Errorf("the alarm was raised:\n%s", log)
	}
}
