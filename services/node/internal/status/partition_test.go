package status

import (
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
)

func TestDetector(t *testing.T) {
	up, silent, stopped := partitionPeer{Reachable: true}, partitionPeer{Stopped: func() bool { return false }}, partitionPeer{Stopped: func() bool { return true }}
	leaderless := func(ticks int, peers ...partitionPeer) []partitionView {
		return slices.Repeat([]partitionView{{Voter: true, Peers: peers}}, ticks)
	}
	serving := []partitionView{{Leader: true, Routed: true, Voter: true, Peers: []partitionPeer{up, silent}}}
	for name, c := range map[string]struct {
		views []partitionView
		want  int // ticks at which it is partitioned
	}{
		"isolated":               {leaderless(minorityTicks, silent, silent), 1},
		"two of five":            {leaderless(minorityTicks, up, silent, silent, silent), 1},
		"healed":                 {slices.Concat(leaderless(minorityTicks, silent, silent), serving), 1},
		"flapping":               {slices.Repeat(append(leaderless(minorityTicks-1, silent, silent), serving...), 20), 0},
		"the leader hangs":       {leaderless(partialTicks-1, up, silent), 0},
		"the leader was killed":  {leaderless(100, up, stopped), 0},
		"a slow election":        {leaderless(100, up, up), 0},
		"cut off from one":       {leaderless(partialTicks, up, silent), 1},
		"no route to the leader": {slices.Repeat([]partitionView{{Leader: true, Voter: true, Peers: []partitionPeer{up, up}}}, partialTicks), 1},
		"the only survivor":      {leaderless(100, stopped, stopped), 0},
		"one of two":             {leaderless(100, silent), 0},
		"a single node":          {leaderless(100), 0},
		"a learner":              {slices.Repeat([]partitionView{{Peers: []partitionPeer{silent}}}, minorityTicks), 1},
		"a rejecting firewall":   {slices.Concat(leaderless(minorityTicks, silent, silent), leaderless(9, stopped, stopped)), 10},
		"peers start elsewhere":  {slices.Concat(leaderless(minorityTicks, stopped, stopped), leaderless(partialTicks+minorityTicks, silent, silent)), 1},
	} {
		var d partitionDetector
		got := 0
		for _, v := range c.views {
			if d.Observe(v) {
				got++
			}
		}
		if got != c.want {
			t.Errorf("%s: partitioned at %d ticks, want %d", name, got, c.want)
		}
	}
}

// stubborn is a server with one client, which always comes back.
type stubborn struct {
	conn             natsbus.Connection
	second, notified int
	disconnected     []int
}

func (s *stubborn) Connections() []natsbus.Connection { return []natsbus.Connection{s.conn} }
func (s *stubborn) NotifyLameDuck(uint64)             { s.notified++ }
func (s *stubborn) Disconnect(uint64) {
	s.conn.ID++
	s.disconnected = append(s.disconnected, s.second)
}

func (s *stubborn) endure(e *clientEvictor, seconds int) *stubborn {
	for ; s.second < seconds; s.second++ {
		for range scanTicks {
			e.Evict(s)
		}
	}
	return s
}

func TestEvictor(t *testing.T) {
	var e clientEvictor
	if got, want := new(stubborn).endure(&e, 200).disconnected, []int{0, 13, 62, 123, 184}; !slices.Equal(got, want) {
		t.Errorf("a returning client is disconnected at %v s, want %v", got, want)
	}
	late := &stubborn{conn: natsbus.Connection{ID: 100, Host: "other"}}
	if got := late.endure(&e, 10).disconnected; !slices.Equal(got, []int{3}) {
		t.Errorf("a new client is disconnected at %v s, want 3", got)
	}
	publisher := &stubborn{conn: natsbus.Connection{Backlogged: true}}
	if got := publisher.endure(new(clientEvictor), 40).disconnected; !slices.Equal(got, []int{30}) {
		t.Errorf("a backlogged client is disconnected at %v s, want 30", got)
	}
	exempt := &stubborn{conn: natsbus.Connection{ID: 200, Name: "app " + api.SelfFailover}}
	exempt.endure(&e, 100)
	if exempt.disconnected != nil || exempt.notified != 100 {
		t.Errorf("a client with its own failover: %+v", exempt)
	}
	if len(e.stays)+len(e.evicted) > 0 {
		t.Errorf("clients that left are remembered: %+v", e)
	}
}
