package cluster

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/natsbus"
)

// Who waits is told who is no help.
func TestMissing(t *testing.T) {
	cfg := Options{Name: "b", Peers: []Peer{{"a", "h:1"}, {"b", "h:2"}, {"c", "h:3"}}}
	g := &Peers{view: NewView(cfg), PeerBus: &natsbus.PeerBus{}}
	a, c := cfg.Peers[0].ID(), cfg.Peers[2].ID()
	whole := roster.HelloReply{Membership: roster.Membership{Incarnation: 1, State: roster.StateMember}}
	damaged := roster.HelloReply{Membership: roster.Membership{Incarnation: 1, State: roster.StateDamaged}}
	for want, replies := range map[string]map[uint64]roster.HelloReply{
		"none":               {a: whole, c: whole},
		"a, c":               {},
		"a (also corrupt)":   {a: damaged, c: whole},
		"a (also corrupt), ": {a: damaged},
	} {
		if got := g.Missing(replies); !strings.HasPrefix(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
