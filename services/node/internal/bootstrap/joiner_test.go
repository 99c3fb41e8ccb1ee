package bootstrap

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

func TestJoinerWaitsWhileAStoppedMemberCountsAsReachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, scale := range []timing.Scale{0, timing.Scale(30 * time.Second)} {
			j := joiner{view: cluster.NewView(cluster.Options{Timing: scale}), began: time.Now()}
			time.Sleep(scale.PeerSilence() + time.Second)
			if api.KindOf(j.nameInUse()) != api.KindUnavailable {
				t.Errorf("election timeout %v: the joiner gives up after %v", scale, time.Since(j.began))
			}
			time.Sleep(departTimeout)
			if api.KindOf(j.nameInUse()) != api.KindBadRequest {
				t.Errorf("election timeout %v: the joiner still waits after %v", scale, time.Since(j.began))
			}
		}
	})
}

func TestTakeOverEndsWhenAllMembersVanish(t *testing.T) {
	t.Parallel()
	var peers []cluster.Peer
	for _, name := range []string{"a", "b", "c"} {
		address, reserved, err := svc.ReserveFree()
		must.OK(t, err)
		t.Cleanup(func() { _ = reserved.Close() })
		peers = append(peers, cluster.Peer{Name: name, Address: address})
	}
	ctx := waittest.Context(t)
	v := cluster.NewView(cluster.Options{
		Name: "a", Peers: peers, PeerListen: peers[0].Address, Secret: "the secret of this test", DataDir: t.TempDir(), Log: slog.New(slog.DiscardHandler),
	})
	j := joiner{view: v, peers: must.In(t).Get(v.StartPeers(ctx, discardInbox{})), incarnation: 1, heardAt: time.Now().Add(-contactTimeout)}
	defer j.peers.Close()
	_, err := j.awaitElection(ctx, roster.Self{ID: v.NodeID, Incarnation: j.incarnation, Roster: v.Roster()})
	if err == nil || !strings.HasPrefix(err.Error(), "no member responds") {
		t.Errorf("the wait ends with %v", err)
	}
}
