package broadcast

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestStandbyPausesOnlyWhenCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for through, want := range map[api.Position]time.Duration{api.End(8): 0, {Revision: 9, Sub: 999}: 0, api.End(9): standbyPause} {
			began := time.Now()
			must.OK(t, new(replica).pace(t.Context(), &kvpb.FeedResponse{Events: []*kvpb.Event{{}}, Through: position.Wire(through), Revision: 9}))
			if got := time.Since(began); got != want {
				t.Errorf("after a page through %v, it pauses for %v, want %v", through, got, want)
			}
		}
	})
}
