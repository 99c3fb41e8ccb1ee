package cluster

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// All members move at once, and none has --peers that could tell it where the others are.
func TestAllMoveWithJoin(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Joiners: 2})
	harness.StartAll(c.Nodes)
	awaitVoters(t, c, c.ClientOf(0), 3)
	c.AwaitVersion(3, statusOf(c, c.ClientOf(0), 0).ClusterVersion)
	harness.KillAll(c.Nodes)
	for i, p := range c.Nodes {
		to := harness.FreePorts(t, 3)
		c.URLs[i] = strings.Replace(c.URLs[i], p.Flag("--listen"), to[2], 1)
		p.With("--peer-listen", to[0], "--route-listen", to[1], "--listen", to[2])
	}
	for i, p := range c.Nodes {
		p.With("--join", c.URLs[(i+1)%3])
		p.Start()
	}
	cl := c.Client()
	for _, p := range c.Nodes {
		c.Until("the new addresses of "+p.Name, func(ctx context.Context) bool {
			resp, _ := cl.Members(ctx)
			return slices.ContainsFunc(resp.GetMembers(), func(m *client.Member) bool {
				return m.Reachable && m.PeerAddress == p.Flag("--peer-listen") && m.RouteAddress == p.Flag("--route-listen") && m.ClientAddress == p.Flag("--listen")
			})
		})
	}
}
