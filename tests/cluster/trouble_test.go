package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// A node that comes back with another secret is named as such by the others' status,
// and its own log says it, once for each of them.
func TestAnotherSecret(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	c.Nodes[2].Kill()
	secret := must.TempFile(t, "secret", "not-the-secret-of-the-others")
	node := harness.Background(t, harness.Command(t, "kvorum-node", with(c.Nodes[2].Args(), "--secret-file", secret)...))
	ctx := bounded(t)
	for i, seenBy := range []int{0, 1, 2} {
		cl := c.ClientOf(seenBy)
		other := []string{"node-3", "node-3", "node-1"}[i]
		for trouble := ""; !strings.Contains(trouble, "--secret-file"); time.Sleep(20 * time.Millisecond) {
			status, err := cl.Status(ctx)
			if err != nil && ctx.Err() != nil {
				t.Fatalf("node-%d never tells what is wrong with %s: last %q, %v", seenBy+1, other, trouble, err)
			}
			for _, m := range status.GetMembers() {
				if m.GetName() == other {
					trouble = m.GetTrouble()
				} else if m.GetName() == status.GetNode() && m.GetTrouble() != "" {
					t.Fatalf("%s has trouble with itself: %s", other, m.GetTrouble())
				}
			}
		}
	}
	node.Kill()
	for _, other := range []string{"node-1", "node-2"} {
		if n := strings.Count(node.Log(), "no connection to "+other+": it has a different cluster secret"); n > 1 || other == "node-1" && n == 0 {
			t.Errorf("said %d times of %s", n, other)
		}
	}
}
