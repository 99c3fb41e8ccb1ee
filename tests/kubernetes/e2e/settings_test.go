package e2e

import (
	"context"
	"fmt"
	"testing"
)

// The nodes accept what the chart renders for leader priorities and the election timeout.
func testSettings(t *testing.T, c *cluster) {
	sh, k := c.shell(t, "settings"), startKubelet(t, c, "settings")
	sh.run(install + ",gateways=1,electionTimeout=2s --set 'leaderPriorities={0,10}'" + rollout + "\nkubectl rollout status deployment/kvorum-etcd")
	cl := k.connect()
	awaitLeader := func(name string) {
		t.Helper()
		eventually(t, name+" leads", func(ctx context.Context) error {
			status, err := cl.Status(ctx)
			for _, m := range status.GetMembers() {
				if m.Leader && m.Name == name {
					return nil
				}
			}
			return fmt.Errorf("the members are %v: %w", status.GetMembers(), err)
		})
	}
	awaitLeader("kvorum-1")
	sh.run(helmUpgrade + " --set 'leaderPriorities={0,10,20}'" + rollout)
	awaitLeader("kvorum-2")
}
