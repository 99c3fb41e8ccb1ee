package cluster

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// A client that cannot connect is told the cause, and no other.
func TestConnectionErrorsNameTheirCause(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 3, OwnUsers: true})
	fails := func(urls, says string) {
		t.Helper()
		c.Until(urls+" fails with: "+says, func(ctx context.Context) bool {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // Connect retries until then
			defer cancel()
			cl, err := client.Connect(ctx, urls)
			if err == nil {
				cl.Close()
				return false
			}
			t.Log(err)
			return strings.Contains(err.Error(), says)
		})
	}
	fails(c.Nodes[0].Flag("--peer-listen"), "a port for connections between servers")
	fails(c.Nodes[0].Flag("--route-listen"), "a port for connections between servers")
	fails("127.0.0.1:1 127.0.0.1:2", "separate addresses with commas")

	c.EnableUsers()
	for _, node := range c.Nodes {
		node.Terminate()
	}
	c.Nodes[0].Start()
	fails(strings.Join(c.URLs, ","), "this node has no leader")
}
