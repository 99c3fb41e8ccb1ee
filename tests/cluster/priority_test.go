package cluster

import (
	"context"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// The node with a priority becomes the leader, and no write fails meanwhile.
func TestLeaderPriority(t *testing.T) {
	c := harness.Start(t, harness.Options{})
	leader := c.Leader()
	preferred := c.Nodes[(leader+1)%len(c.Nodes)]
	preferred.Restart("--leader-priority", "7")
	cl := c.ClientOf(leader)
	c.Until("the preferred node leads", func(ctx context.Context) bool {
		_, err := cl.Put(t.Context(), "/a", nil)
		must.OK(t, err)
		status, err := cl.StatusOf(ctx, preferred.Name)
		return err == nil && status.GetLeader() == preferred.Name && status.GetLeaderPriority() == 7
	})
}
