package etcd

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// A call that requires a leader waits for an election, but not during a lasting outage.
func TestCallsWaitForElection(t *testing.T) {
	t.Parallel()
	nodes := newFakeNodes(t)
	cfg := Config{NATS: nodes.url, Logger: slog.New(slog.DiscardHandler)}
	st := connect(testContext(t), cfg)
	defer st.Client.Close()
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader))
	for _, kind := range []string{"unary", "stream"} {
		nodes.lead("")
		i := &interceptor{leader: leadership{store: st}, metrics: newMetrics()}
		i.leader.lost.Store(new(time.Now().Add(-time.Hour)))
		if _, err := i.admit(ctx, kind); !same(err, rpctypes.ErrGRPCNoLeader) {
			t.Errorf("%s, an hour into an outage: %v", kind, err)
		}

		i.leader.lost.Store(new(time.Now().Add(time.Hour))) // the grace period outlasts the test
		before, admitted := nodes.asked(), make(chan error, 1)
		go func() {
			_, err := i.admit(ctx, kind)
			admitted <- err
		}()
		waittest.Until(t, "several checks", func() bool { return nodes.asked() > before+9 || len(admitted) > 0 })
		nodes.lead("node-2")
		if err := <-admitted; err != nil || i.leader.missing() {
			t.Errorf("%s, during an election: %v", kind, err)
		}
	}
}

// A renewal that is queued behind a stuck one times out, so that its client can move on.
func TestQueuedRenewalTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &renewer{sending: true}
		queued, err := r.join(7)
		if err == nil {
			_, err = r.renewed(t.Context(), queued)
		}
		if !same(err, rpctypes.ErrGRPCTimeout) {
			t.Error(err)
		}
	})
}
