package harness

import "context"

// CompareDigests waits until all running nodes have applied the same entries, and fails the test if their states differ.
func (c *Cluster) CompareDigests() {
	c.t.Helper()
	cl := c.Client()
	c.Until("equal states on all nodes", func(ctx context.Context) bool {
		indexes, digests := map[uint64]bool{}, map[string]bool{}
		for i, p := range c.Nodes {
			if !p.Running() {
				continue
			}
			s := c.Status(ctx, cl, i)
			if s == nil {
				return false
			}
			indexes[s.AppliedIndex], digests[s.Digest] = true, true
		}
		if len(indexes) == 1 && len(digests) != 1 {
			c.t.Fatalf("states differ at the same index: %v %v", indexes, digests)
		}
		return len(indexes) == 1
	})
}
