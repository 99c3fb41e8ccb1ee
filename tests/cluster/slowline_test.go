package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A client whose line takes seconds for a page of a range gets all of it.
func TestRangeOverSlowLine(t *testing.T) {
	c := harness.Start(t, harness.Options{Nodes: 1})
	ctx := bounded(t)
	const keys = 5
	value := strings.Repeat("x", 1<<20)
	for i := range keys {
		must.OK(t, must.Err(c.Client().Put(ctx, fmt.Sprint("/large/", i), []byte(value))))
	}
	node := c.Nodes[0].Flag("--listen")
	c.URLs[0] = strings.Replace(c.URLs[0], node, harness.SlowLine(t, node, 10_000_000/8), 1)
	cl := c.ClientOf(0)
	// As a watch has: while it hears nothing, the client doubts its server.
	must.OK(t, must.Err(cl.Conn().SubscribeSync("kvwatch.quiet")))
	got := 0
	for kv, err := range cl.List(ctx, client.Prefix("/large/")) {
		if err != nil {
			t.Fatalf("after %d keys: %v", got, err)
		}
		if string(kv.Value) != value {
			t.Errorf("%s has %d bytes", kv.Key, len(kv.Value))
		}
		got++
	}
	if got != keys {
		t.Errorf("%d keys, want %d", got, keys)
	}
	if n := cl.Conn().Stats().Reconnects; n > 0 {
		t.Errorf("the client has connected anew %d times", n)
	}
}
