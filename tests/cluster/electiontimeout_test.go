package cluster

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestDifferentElectionTimeouts(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{})
	c.Nodes[0].Restart("--election-timeout", "5000")
	c.Nodes[1].Restart("--election-timeout", "2s")
	for i, millis := range []uint64{5000, 2000, 1000} {
		cl := c.ClientOf(i)
		c.AwaitPut("the node takes writes", cl, "/a", nil)
		c.AwaitStatus("the node reports its timeout", cl, i, func(s *kvpb.StatusResponse) bool {
			return s.GetReady() && s.GetElectionTimeoutMillis() == millis
		})
	}
}
