package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A key with a time to live goes when its last put is that long ago, not
// before, and whoever watches is told that it expired. On a busy machine that may be
// between two puts.
func TestKeyTTL(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Fanouts: 1})
	ctx := bounded(t)
	cl := c.Client()
	s := shellOf(t, cl)
	raw, err := cl.Conn().SubscribeSync("kvwatch.beat.web-1")
	if err != nil {
		t.Fatal(err)
	}
	seen := watch(t, ctx, c, client.Prefix("/beat/"))
	if _, err := cl.Sync(ctx, client.All()); err != nil {
		t.Fatal(err)
	}
	sent := map[string]time.Time{} // by revision
	now := time.Now()
	first := s.must("kv.put.beat.web-1", "up", api.HeaderTTL, "1500ms")
	sent[first.header.Get(api.HeaderRevision)] = now
	if ttl := first.header.Get(api.HeaderTTL); ttl != "1.5s" {
		t.Errorf("the put's time to live is %q", ttl)
	}
	last := ""
	for range 4 { // together longer than the time to live
		now = time.Now()
		last = s.must("kv.put.beat.web-1", "still up", api.HeaderTTL, "1500ms").header.Get(api.HeaderRevision)
		sent[last] = now
		time.Sleep(500 * time.Millisecond) // the beat
	}
	s.must("kv.put.beat.kept", "x", api.HeaderTTL, "1500ms")
	s.must("kv.put.beat.kept", "y")
	put, ends := "", 0
	for ends == 0 || put != last {
		m, err := raw.NextMsgWithContext(ctx)
		if err != nil {
			t.Fatalf("after the put of revision %s: %v", put, err)
		}
		if m.Header.Get(api.HeaderEvent) == api.EventPut {
			if m.Header.Get(api.HeaderTTL) != "1.5s" || m.Header.Get(api.HeaderExpired) != "" {
				t.Errorf("a put is told with %v", m.Header)
			}
			put, ends = m.Header.Get(api.HeaderRevision), 0
			continue
		}
		if lived := time.Since(sent[put]); lived < 1500*time.Millisecond {
			t.Errorf("it is gone %v after its last put", lived)
		}
		if ends++; m.Header.Get(api.HeaderExpired) != "true" || m.Header.Get(api.HeaderEvent) != api.EventDelete {
			t.Errorf("it ends with %v", m.Header)
		}
	}
	// A later key's end shows that the time of the kept one is over.
	s.must("kv.put.beat.last", "x", api.HeaderTTL, "2s")
	c.Until("the last one's end", func(context.Context) bool {
		evs := seen.snapshot()
		return len(evs) > 0 && evs[len(evs)-1].Delete && evs[len(evs)-1].KV.Key == "/beat/last"
	})
	if kv, err := cl.Get(ctx, "/beat/kept"); err != nil || string(kv.Value) != "y" {
		t.Errorf("the key that was put again without a time to live: %v %v", kv, err)
	}
	expired := 0
	for _, e := range seen.snapshot() {
		if e.Expired {
			expired++
		}
	}
	answer := answered(t, cl.Conn(), &nats.Msg{Subject: "kv.history.beat", Data: fmt.Appendf(nil, `{"since":"%d"}`, number(t, first.header.Get(api.HeaderRevision))-1)})
	if n := strings.Count(string(answer.Data), `"expired":true`); expired < 2 || n != expired {
		t.Errorf("%d keys expired, and the history is %s", expired, answer.Data)
	}
	sameDigests(t, c)
}

// Keys that are due together go together.
func TestKeysExpireTogether(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1})
	ctx := bounded(t)
	s := shellOf(t, c.Client())
	seen := watch(t, ctx, c, client.Prefix("/batch/"))
	var puts []string
	for i := range api.MaxTxnOps {
		puts = append(puts, fmt.Sprintf(`{"put":{"key":"/batch/%03d","value":"x","ttl":"1s"}}`, i))
	}
	s.must("kv.txn", `{"then":[`+strings.Join(puts, ",")+`]}`)
	c.Until("their end", func(context.Context) bool { return len(seen.snapshot()) == 2*api.MaxTxnOps })
	deletes := seen.snapshot()[api.MaxTxnOps:]
	for i, e := range deletes {
		if !e.Delete || !e.Expired || e.Position.Revision != deletes[0].Position.Revision || e.Position.Sub != int64(i) {
			t.Fatalf("event %d is %+v", i, e)
		}
	}
}

// Times to live outlive everybody: after all nodes were killed, the same leases
// and keys run out.
func TestLeasesAfterRestart(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	ctx := bounded(t)
	cl := c.Client()
	s := shellOf(t, cl)
	long, short := s.grant(time.Hour), s.grant(10*time.Second)
	s.must("kv.put.r.long", "x", api.HeaderLease, long)
	s.must("kv.put.r.short", "x", api.HeaderLease, short)
	s.must("kv.put.r.ttl", "x", api.HeaderTTL, "10s")
	written := statusOf(c, cl, c.Leader()).AppliedIndex
	for i := range c.Nodes {
		c.AwaitStatus("the state on disk", cl, i, func(s *kvpb.StatusResponse) bool { return s.CheckpointIndex >= written }) // so that no log entry tells of them again
	}
	harness.KillAll(c.Nodes)
	harness.StartAll(c.Nodes)
	c.Until("the short ones' end", func(ctx context.Context) bool {
		_, err := cl.Get(ctx, "/r/ttl")
		return api.KindOf(err) == api.KindNotFound && !s.exists(short)
	})
	if kv, err := cl.Get(ctx, "/r/long"); err != nil || fmt.Sprintf("%016x", uint64(kv.Lease)) != long || !s.exists(long) {
		t.Errorf("the long one: %v %v", kv, err)
	}
	if errs := s.mustRenew(long); errs[0] != "" {
		t.Errorf("renewing it: %v", errs)
	}
	sameDigests(t, c)
}
