package cluster

import (
	"bytes"
	"fmt"
	"sync"
	"testing"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestRepeatedWriteKeepsLargeResults(t *testing.T) {
	c := harness.Start(t, harness.Options{})
	c.AwaitVersion(3, roster.Version)
	leader := c.Leader()
	cl, old := c.ClientOf((leader+1)%3), bytes.Repeat([]byte("v"), 2*api.DedupResultBytes)
	c.AwaitPut("a put", cl, "/k", old)
	put := func(when string, want bool) {
		res, err := cl.Put(t.Context(), "/k", nil, client.WithPrev(), client.MsgID("1"))
		must.OK(t, err)
		if got := res.Prev != nil && bytes.Equal(res.Prev.Value, old); got != want || res.Omitted == want {
			t.Errorf("%s: has the previous value: %v, omitted: %v", when, got, res.Omitted)
		}
	}
	put("the first attempt", true)
	put("a repeat", true)
	c.Nodes[leader].Kill()
	c.AwaitPut("a new leader", cl, "/other", nil)
	put("under a new leader", true)
	must.OK(t, must.Err(cl.Purge(t.Context(), client.Key("/k"))))
	put("after a purge", false)
}

// Together, the replies exceed the buffers of the connection and the cache of the nodes.
func TestConcurrentWritesGetTheirResults(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1})
	cl, value := c.ClientOf(0), bytes.Repeat([]byte("v"), 1<<20)
	c.AwaitPut("a put", cl, "/large", value)
	ctx := waittest.Context(t)
	var callers sync.WaitGroup
	for i := range 150 {
		callers.Go(func() {
			res, err := cl.Txn().Then(client.Get("/large"), client.Put(fmt.Sprint("/done/", i), nil)).Commit(ctx)
			if err != nil || res.Omitted {
				t.Errorf("transaction %d has no results: %v", i, err)
			}
		})
	}
	callers.Wait()
}
