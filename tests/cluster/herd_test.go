package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// After the leader and the fan-out are killed, a user's watches catch up with far fewer
// requests than there are watches, and get nothing that the user may not read.
func TestWatchesCatchUpTogether(t *testing.T) {
	t.Parallel()
	const count = 1000
	c := startWithUsers(t, harness.Options{Fanouts: 1})
	ctx, leader, admin := bounded(t), -1, clientAs(t, c, 0, "root")
	c.Until("a leader", func(ctx context.Context) bool {
		s, _ := admin.Status(ctx) // nil after an error
		leader = slices.IndexFunc(c.Nodes, func(p *harness.Process) bool { return p.Name == s.GetLeader() })
		return leader >= 0
	})
	root, reader := clientAs(t, c, (leader+1)%3, "root"), clientAs(t, c, (leader+2)%3, "reader")
	first, err := root.Put(ctx, "/b/x", []byte("secret"))
	must.OK(t, err)
	watches, errs := make([]*client.Watcher, count), make(chan error, count)
	for i := range watches {
		go func() {
			var err error
			watches[i], err = reader.Watch(ctx, client.Key(fmt.Sprint("/a/", i)), client.From(first.Revision))
			errs <- err
		}()
	}
	for range watches {
		must.OK(t, <-errs)
	}
	since := &kvpb.Position{Revision: first.Revision - 1}
	both := &kvpb.SyncRequest{Events: true, Ranges: []*kvpb.SyncRange{{Key: []byte("/a/none"), Since: since}, {Key: []byte("/b/x"), Since: since}}}
	var reply kvpb.SyncResponse
	c.Until("the write is published", func(ctx context.Context) bool {
		return reader.Call(ctx, api.SubjectSync, both, &reply) == nil && reply.Published.Revision >= first.Revision
	})
	if len(reply.Events) > 0 || !slices.Contains(reply.Changed, 1) {
		t.Errorf("kv.sync for a key that may not be read: %v", &reply)
	}
	if _, err := reader.Watch(ctx, client.Key("/b/x")); api.KindOf(err) != api.KindPermissionDenied {
		t.Errorf("a watch of a key that may not be read: %v", err)
	}

	before := reader.Conn().Stats().OutMsgs
	c.Nodes[leader].Kill()
	c.Fanouts[0].Kill()
	var last int64
	c.Until("a write succeeds", func(ctx context.Context) bool {
		r, err := root.Put(ctx, "/a/0", []byte("unseen"))
		if err == nil {
			last = r.Revision
		}
		return err == nil
	})
	c.Fanouts[0].Start()
	for seen := int64(0); seen < last; {
		r, err := watches[0].Next(ctx)
		must.OK(t, err)
		seen = r.Revision
	}
	for _, w := range watches {
		c.Until("the watch is current", func(context.Context) bool { return w.Through().Revision >= last })
	}
	if sent := reader.Conn().Stats().OutMsgs - before; sent > count/4 {
		t.Errorf("%d requests for %d watches", sent, count)
	} else {
		t.Logf("%d requests", sent)
	}
}
