package cluster

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// fill puts values of 100 kB below /large/.
func fill(t *testing.T, ctx context.Context, cl *client.Client, count int) {
	t.Helper()
	for n := range count {
		must.OK(t, must.Err(cl.Put(ctx, fmt.Sprintf("/large/%d", n), bytes.Repeat([]byte{byte(n)}, 100_000))))
	}
}

// empty deletes what fill has put, and forgets it.
func empty(t *testing.T, ctx context.Context, cl *client.Client) {
	t.Helper()
	deleted, err := cl.DeleteRange(ctx, client.Prefix("/large/"))
	must.OK(t, err)
	must.OK(t, must.Err(cl.Compact(ctx, deleted.Revision, true)))
}

// What was deleted and compacted leaves the disk while the nodes serve: after a scrub, or
// at once when somebody asks.
func TestSpaceComesBack(t *testing.T) {
	t.Parallel()
	const full, emptied = 20 << 20, 12 << 20 // a memtable takes up to 8 MiB
	for name, c := range map[string]struct {
		nodes    int
		interval string
		ask      bool
	}{"by itself": {1, "1s", false}, "when asked": {3, "0", true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := harness.Start(t, harness.Options{Nodes: c.nodes, NodeFlags: []string{"--scrub-interval", c.interval}})
			ctx, cl := bounded(t), cluster.Client()
			putPrecious(t, ctx, cl)
			fill(t, ctx, cl, 250)
			sizes := func(ctx context.Context, ok func(uint64) bool) bool {
				for i := range cluster.Nodes {
					if s := cluster.Status(ctx, cl, i); s == nil || !ok(s.StateBytes) {
						return false
					}
				}
				return true
			}
			cluster.Until("the state to be large", func(ctx context.Context) bool {
				return sizes(ctx, func(n uint64) bool { return n > full })
			})
			empty(t, ctx, cl)
			for _, p := range cluster.Nodes {
				if !c.ask {
					break
				}
				if n, err := cl.Defragment(ctx, p.Name); err != nil || n >= emptied {
					t.Errorf("%s has %d bytes left: %v", p.Name, n, err)
				}
			}
			cluster.Until("the space to be free", func(ctx context.Context) bool {
				return sizes(ctx, func(n uint64) bool { return n < emptied })
			})
			if !readPrecious(t, ctx, cl) {
				t.Error("not all can be read")
			}
			sameDigests(t, cluster)
		})
	}
}
