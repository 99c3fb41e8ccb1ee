package status

import "testing"

func TestReachedVoters(t *testing.T) {
	peers := []partitionPeer{{Reachable: true, Routed: true}, {Reachable: true}, {Routed: true}}
	for name, c := range map[string]struct {
		view    partitionView
		alarms  []string
		lowDisk bool
		want    int
	}{
		"only peers with both connections count": {partitionView{Routed: true, Peers: peers}, nil, false, 2},
		"no route to the leader":                 {partitionView{Peers: peers}, nil, false, 2},
		"a full disk":                            {partitionView{Routed: true, Peers: peers}, []string{"no_space"}, true, 0},
		"an exceeded quota":                      {partitionView{Routed: true, Peers: peers}, []string{"no_space"}, false, 2},
		"behind":                                 {partitionView{Routed: true, Peers: peers}, []string{"unavailable", "no_space"}, false, 0},
		"no leader":                              {partitionView{Peers: peers}, []string{"no_leader"}, false, 0},
	} {
		if got := reachedVoters(c.view, c.alarms, c.lowDisk); got != c.want {
			t.Errorf("%s: %d voters, want %d", name, got, c.want)
		}
	}
}
