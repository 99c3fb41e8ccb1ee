package status

import (
	"testing"

	"github.com/kvorum/kvorum/services/node/internal/partition"
)

func TestReachedVoters(t *testing.T) {
	peers := []partition.Peer{{Reachable: true, Routed: true}, {Reachable: true}, {Routed: true}}
	for name, c := range map[string]struct {
		view    partition.View
		alarms  []string
		lowDisk bool
		want    int
	}{
		"only peers with both connections count": {partition.View{Routed: true, Peers: peers}, nil, false, 2},
		"no route to the leader":                 {partition.View{Peers: peers}, nil, false, 2},
		"a full disk":                            {partition.View{Routed: true, Peers: peers}, []string{"no_space"}, true, 0},
		"an exceeded quota":                      {partition.View{Routed: true, Peers: peers}, []string{"no_space"}, false, 2},
		"behind":                                 {partition.View{Routed: true, Peers: peers}, []string{"unavailable", "no_space"}, false, 0},
		"no leader":                              {partition.View{Peers: peers}, []string{"no_leader"}, false, 0},
	} {
		if got := reachedVoters(c.view, c.alarms, c.lowDisk); got != c.want {
			t.Errorf("%s: %d voters, want %d", name, got, c.want)
		}
	}
}
