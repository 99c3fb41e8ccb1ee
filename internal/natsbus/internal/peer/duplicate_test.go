package peer

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/natsbus/internal/testkit"
	"github.com/kvorum/kvorum/internal/protocol/identity"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// founder is a node that does not know its cluster's UID yet.
type founder struct{}

func (founder) Announced() identity.Identity { return identity.Identity{Kind: identity.Node} }
func (founder) Met(identity.Identity)        {}

func TestSecondProcessIsRefusedUntilTheFirstStops(t *testing.T) {
	t.Parallel()
	configs, log := peerConfigs(t, 7, 2), &testkit.LogBuffer{}
	member, duplicated := configs[1], configs[2]
	member.Cluster, duplicated.Cluster, member.Logger = founder{}, founder{}, log.Logger()
	atFirst, atSecond := &sink{}, &sink{}
	buses := map[uint64]*Bus{1: startPeer(t, member, &sink{}), 2: startPeer(t, duplicated, atFirst)}
	mustConnect(t, buses)

	duplicated.Listen = harness.FreePorts(t, 1)[0]
	second := startPeer(t, duplicated, atSecond)
	mustEventually(t, "the refusal", func() bool { return log.Contains("refusing a second process") })
	buses[1].Send(2, []*raftpb.Message{raftMessage(1)})
	mustEventually(t, "the first process to get the message", func() bool { return atFirst.count(1) == 1 })
	must.Equal(t, atSecond.count(1), 0)

	mustEventually(t, "the second process to learn the cause", func() bool { return second.RefusedAsDuplicate(1) })
	must.Equal(t, log.Contains("different cluster secret"), false)

	buses[2].Close()
	buses[2] = second
	mustConnect(t, buses)
	must.Equal(t, second.RefusedAsDuplicate(1), false)
}
