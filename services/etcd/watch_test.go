package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// events reads as many events from a watch, and fails on anything that ends it.
func events(t *testing.T, w clientv3.WatchChan, n int) (all []*clientv3.Event) {
	t.Helper()
	for len(all) < n {
		select {
		case r, ok := <-w:
			if !ok || r.Err() != nil {
				t.Fatalf("the watch ended after %d events: %v", len(all), r.Err())
			}
			all = append(all, r.Events...)
		case <-t.Context().Done():
			t.Fatal("the test is over")
		}
	}
	return all
}

func TestWatch(t *testing.T) {
	c := startStack(t).etcd
	before, err := c.Put(t.Context(), "/w/a", "1")
	if err != nil {
		t.Fatal(err)
	}
	live := c.Watch(t.Context(), "/w/", clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
	if r := <-live; !r.Created || r.Header.Revision < before.Header.Revision {
		t.Fatalf("created: %+v", r)
	}
	if _, err := c.Put(t.Context(), "/w/a", "2"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Delete(t.Context(), "/w/a"); err != nil {
		t.Fatal(err)
	}
	got := events(t, live, 2)
	if string(got[0].Kv.Value) != "2" || string(got[0].PrevKv.Value) != "1" || got[1].Type != clientv3.EventTypeDelete || string(got[1].PrevKv.Value) != "2" {
		t.Errorf("got %v", got)
	}
	past := events(t, c.Watch(t.Context(), "/w/a", clientv3.WithRev(before.Header.Revision), clientv3.WithFilterDelete()), 2)
	if string(past[0].Kv.Value) != "1" || past[0].PrevKv != nil || string(past[1].Kv.Value) != "2" {
		t.Errorf("from the past: %v", past)
	}
}

// A response larger than a request may be comes in fragments where the client
// takes them, and whole where it does not.
func TestFragments(t *testing.T) {
	c := startStack(t).etcd
	value := strings.Repeat("v", 900<<10)
	first, err := c.Put(t.Context(), "/f/0", value)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 5 {
		if _, err := c.Put(t.Context(), fmt.Sprintf("/f/%d", i+1), value); err != nil {
			t.Fatal(err)
		}
	}
	for name, opts := range map[string][]clientv3.OpOption{"fragments": {clientv3.WithFragment()}, "whole": nil} {
		opts = append(opts, clientv3.WithPrefix(), clientv3.WithRev(first.Header.Revision))
		if got := events(t, c.Watch(t.Context(), "/f/", opts...), 6); len(got) != 6 {
			t.Errorf("%s: %d events", name, len(got))
		}
	}
}

// A watch of a quiet key goes on at another gateway after what its client last heard
// of was compacted.
func TestQuietWatchMovesAfterCompaction(t *testing.T) {
	ports := harness.FreePorts(t, 3)
	startNode(t, ports)
	first := startGatewayWith(t, Config{NATS: "nats://" + ports[1], ProgressBeforeCompaction: true})
	second := startGateway(t, "nats://"+ports[1])
	c := first.client
	quiet := c.Watch(t.Context(), "quiet", clientv3.WithCreatedNotify())
	if r := <-quiet; !r.Created {
		t.Fatalf("%+v", r)
	}
	var last int64
	for range 10 {
		put, err := c.Put(t.Context(), "other", "v")
		if err != nil {
			t.Fatal(err)
		}
		last = put.Header.Revision
	}
	if _, err := c.Compact(t.Context(), last); err != nil {
		t.Fatal(err)
	}
	if r := <-quiet; !r.IsProgressNotify() || r.Header.Revision != last {
		t.Fatalf("got %+v, want progress to %d", r, last)
	}
	c.SetEndpoints(second.address)
	first.stop()
	if _, err := second.client.Put(t.Context(), "quiet", "v"); err != nil {
		t.Fatal(err)
	}
	events(t, quiet, 1)
}

// A gateway that has just started knows of no compaction yet, and its node still has
// what is compacted in memory.
func TestCompactedForNewGateways(t *testing.T) {
	ports := harness.FreePorts(t, 3)
	startNode(t, ports)
	before := startGateway(t, "nats://"+ports[1]).client
	var last int64
	for _, value := range []string{"1", "2", "3"} {
		put, err := before.Put(t.Context(), "a", value)
		if err != nil {
			t.Fatal(err)
		}
		last = put.Header.Revision
	}
	if _, err := before.Compact(t.Context(), last-1); err != nil {
		t.Fatal(err)
	}
	for from, want := range map[int64]error{last - 2: rpctypes.ErrCompacted, last - 1: nil, last: nil} {
		c := startGateway(t, "nats://"+ports[1]).client
		r := <-c.Watch(t.Context(), "a", clientv3.WithRev(from), clientv3.WithPrevKV())
		if r.Err() != want || want == nil && r.Events[0].Kv.ModRevision != from {
			t.Errorf("from %d: %v %v, want %v", from-last, r.Err(), r.Events, want)
		}
		if want == nil && (r.Events[0].PrevKv != nil) != (from == last) {
			t.Errorf("from %d: the state before is %v", from-last, r.Events[0].PrevKv)
		}
	}
}

// Over HTTP/1.1, a request for a watch counts even if it arrives after the first response.
func TestJSONWatchReadsRequestsAfterResponding(t *testing.T) {
	const create = `{"create_request":{"key":"YQ=="}}`
	address, ctx := startStack(t).address, waittest.Context(t)
	later, send := io.Pipe()
	context.AfterFunc(ctx, func() { later.CloseWithError(ctx.Err()) })
	body := io.MultiReader(strings.NewReader(create), later)
	request := must.In(t).Get(http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/v3/watch", body))
	resp, err := http.DefaultClient.Do(request)
	must.OK(t, err)
	defer func() { must.OK(t, resp.Body.Close()) }()
	must.OK(t, must.Err(io.WriteString(send, create)))
	must.OK(t, send.Close())
	decoder := json.NewDecoder(resp.Body)
	for i := range 2 {
		var message struct{ Result struct{ Created bool } }
		must.OK(t, decoder.Decode(&message))
		if !message.Result.Created {
			t.Fatalf("watch %d was not created", i+1)
		}
	}
}
