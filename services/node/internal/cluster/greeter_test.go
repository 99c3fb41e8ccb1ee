package cluster

import (
	"strings"
	"testing"

	rules "github.com/kvorum/kvorum/internal/core/joining"
	"github.com/kvorum/kvorum/internal/natsbus"
)

// Who waits is told who is no help.
func TestMissing(t *testing.T) {
	cfg := Options{Name: "b", Peers: []Peer{{"a", "h:1"}, {"b", "h:2"}, {"c", "h:3"}}}
	g := &Peers{view: NewView(cfg), PeerBus: &natsbus.PeerBus{}}
	a, c := cfg.Peers[0].ID(), cfg.Peers[2].ID()
	whole := rules.Reply{Membership: rules.Membership{Incarnation: 1, State: rules.StateMember}}
	damaged := rules.Reply{Membership: rules.Membership{Incarnation: 1, State: rules.StateDamaged}}
	for want, replies := range map[string]map[uint64]rules.Reply{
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
