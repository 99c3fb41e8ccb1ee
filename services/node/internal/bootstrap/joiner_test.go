package bootstrap

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/timing"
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
