package replica_test

import "testing"

// Followers apply what a lone writer wrote soon after the leader did: whoever
// watches there waits for it. Without load, the notice does not wait for an append.
func TestLoneWriteIsNoticed(t *testing.T) {
	c := healthy(t, 3)
	c.run(100 * ms)
	acks := c.acks
	c.leader().propose("alone")
	c.until("the write", func() bool { return c.acked["alone"] > 0 })
	c.run(ms)
	for _, id := range c.ids {
		if n := c.nodes[id]; n.applied < c.acked["alone"] {
			t.Errorf("node %d has applied %d of %d", id, n.applied, c.acked["alone"])
		}
	}
	if c.run(20 * ms); c.acks != acks+2 {
		t.Errorf("%d acknowledgements of one entry by two followers", c.acks-acks)
	}
}
