package client

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
)

func TestOptionsOfReads(t *testing.T) {
	t.Parallel()
	c, ctx := kvorumtest.Start(t).Client(), deadline(t)
	var revisions []int64
	for i, key := range []string{"/a", "/b", "/c", "/a"} {
		revisions = append(revisions, must.In(t).Get(c.Put(ctx, key, fmt.Append(nil, i))).Revision)
	}
	for want, option := range map[string]client.ReadOption{
		"/a= /b= /c= ": client.KeysOnly(),
		"/a=3 /b=1 ":   client.CreatedBetween(0, revisions[1]),
		"/b=1 /c=2 ":   client.CreatedBetween(revisions[1], 0),
		"/a=3 /c=2 ":   client.ModifiedBetween(revisions[2], revisions[3]),
	} {
		got := ""
		for _, kv := range must.In(t).Get(c.Range(ctx, client.All(), option)).KVs {
			got += fmt.Sprintf("%s=%s ", kv.Key, kv.Value)
		}
		if got != want {
			t.Errorf("the range is %q, want %q", got, want)
		}
	}

	w := must.In(t).Get(c.Watch(ctx, client.All(), client.Since(api.Position{Revision: revisions[1]})))
	defer w.Close()
	expect(t, w, fmt.Sprint(revisions[2], " /c"), fmt.Sprint(revisions[3], " /a"))

	var changes []string
	for e, err := range c.History(ctx, client.Key("/a"), revisions[0], client.PrevValues(), client.PageLimit(1)) {
		must.OK(t, err)
		if e.Prev != nil {
			changes = append(changes, "from "+string(e.Prev.Value))
		}
		changes = append(changes, "to "+string(e.KV.Value))
	}
	if got := strings.Join(changes, " "); got != "to 0 from 0 to 3" {
		t.Errorf("the history is %q", got)
	}
}

func TestOptionsOfWrites(t *testing.T) {
	t.Parallel()
	c, ctx := kvorumtest.Start(t).Client(), deadline(t)
	s := must.In(t).Get(c.NewSession(ctx, client.SessionTTL(patience)))
	must.In(t).Get(c.Put(ctx, "/k", nil, client.WithLease(s.Lease())))
	must.In(t).Get(c.Put(ctx, "/k", []byte("changed"), client.KeepLease()))
	if kv := must.In(t).Get(c.Get(ctx, "/k")); kv.Lease != s.Lease() || string(kv.Value) != "changed" {
		t.Errorf("the key is %+v, want the lease %d", kv, s.Lease())
	}
	slot := client.NewSemaphore(s, "/jobs", 2, client.SemaphoreHolder("worker-7"))
	must.In(t).Get(slot.Lock(ctx))
	if value := must.In(t).Get(c.Get(ctx, slot.Key())).Value; !strings.Contains(string(value), "worker-7") {
		t.Errorf("the slot's value is %q", value)
	}
}

func TestBucketOwnedKeysEndWithTheirBucket(t *testing.T) {
	t.Parallel()
	c, ctx := kvorumtest.Start(t).Client(), deadline(t)
	must.OK(t, c.Call(ctx, api.SubjectBucketSet, &kvpb.BucketSetRequest{Name: "b"}, new(kvpb.BucketResponse)))
	must.In(t).Get(c.Put(ctx, "/b/adopted", nil))
	must.In(t).Get(c.Put(ctx, "/b/put", nil, client.WithBucketOwned()))
	must.In(t).Get(c.Txn().Then(client.Put("/b/txn", nil, client.WithBucketOwned())).Commit(ctx))
	must.OK(t, c.Call(ctx, api.SubjectBucketDelete, &kvpb.BucketDeleteRequest{Bucket: "b"}, new(kvpb.BucketPurgeResponse)))
	if left := must.In(t).Get(c.Range(ctx, client.Prefix("/b/"))).KVs; len(left) != 1 || left[0].Key != "/b/adopted" {
		t.Errorf("the bucket's deletion leaves %+v", left)
	}
}

// These show only in the request.
func TestPageLimitAndTraceAreSent(t *testing.T) {
	t.Parallel()
	const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	f := newFan(t)
	sent := make(chan *nats.Msg, 64)
	must.In(t).Get(f.b.nc.ChanSubscribe(api.SubjectHistory, sent))
	must.OK(t, f.b.nc.Flush())
	for _, err := range f.b.client().History(client.Traced(deadline(t), trace), client.All(), 1, client.PageLimit(7)) {
		must.OK(t, err)
	}
	m := <-sent
	if limit := reads(t, m, &kvpb.HistoryRequest{}).Limit; limit != 7 || m.Header.Get(api.HeaderTrace) != trace {
		t.Errorf("the request has the limit %d and the headers %v", limit, m.Header)
	}
}
