package server

import (
	"testing"

	"github.com/kvorum/kvorum/services/node/internal/partition"
)

func TestReachedVoters(t *testing.T) {
	peers := []partition.Peer{{Reachable: true, Routed: true}, {Reachable: true}, {Routed: true}}
	for name, c := range map[string]struct {
		view   partition.View
		alarms []string
		want   int
	}{
		"only peers with both connections count": {partition.View{Routed: true, Peers: peers}, nil, 2},
		"no route to the leader":                 {partition.View{Peers: peers}, nil, 2},
		"an alarm":                               {partition.View{Routed: true, Peers: peers}, []string{"no_space"}, 0},
	} {
		if got := reachedVoters(c.view, c.alarms); got != c.want {
			t.Errorf("%s: %d voters, want %d", name, got, c.want)
		}
	}
}
