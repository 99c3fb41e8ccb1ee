package peer

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The peer bus works the same with TLS, also when members change.
func TestPeersWithTLS(t *testing.T) {
	t.Parallel()
	w := testkit.NewWorld(t)
	buses, sinks := map[uint64]*Bus{}, map[uint64]*sink{}
	configs := peerConfigs(t, 7, 3)
	for id, cfg := range configs {
		cfg.RouteTLS = w.Node(cfg.Name)
		sinks[id] = &sink{}
		buses[id] = startPeer(t, cfg, sinks[id])
	}
	mustConnect(t, buses)
	for _, b := range buses {
		must.OK(t, b.SetMembers(configs[1].Peers, nil))
	}
	mustConnect(t, buses)
	for id, s := range sinks {
		if lost := s.lostPeers(); len(lost) > 0 {
			t.Errorf("%d lost %v", id, lost)
		}
	}
	plain := configs[3]
	buses[3].Close()
	buses[3] = startPeer(t, plain, sinks[3])
	mustEventually(t, "the reason why there is no connection", func() bool { return strings.Contains(buses[1].Trouble(3), "TLS") })
	mustEventually(t, "the reason on the other side", func() bool { return strings.Contains(buses[3].Trouble(1), "TLS") })
}
