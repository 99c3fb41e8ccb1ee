package cli

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func TestVerdict(t *testing.T) {
	node := func(name string, ready bool, index uint64, digest string, alarms ...string) client.NodeStatus {
		return client.NodeStatus{Status: &kvpb.StatusResponse{Node: name, Ready: ready, AppliedIndex: index, Digest: digest, Alarms: alarms}}
	}
	a, silent := node("a", true, 5, "x"), client.NodeStatus{Member: &client.Member{Name: "c"}, Err: client.ErrTimeout}
	for want, all := range map[string][]client.NodeStatus{
		"Healthy: every member is ready.":                              {a, node("b", true, 5, "x"), node("c", true, 6, "y")},
		"Degraded: b is not ready; c does not answer.":                 {a, node("b", false, 5, ""), silent},
		"Degraded: b reports no_space.":                                {a, node("b", true, 5, "x", "no_space")},
		"Unavailable: no member is ready, and 1 of 2 answered.":        {node("a", false, 5, "x", "no_leader"), silent},
		"Diverged: a and b have different data at the same log index.": {a, node("b", true, 5, "y")},
	} {
		if got := verdict(all); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
