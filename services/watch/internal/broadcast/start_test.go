package broadcast

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestWaitForRoutesGrowsWithTheRoundTrip(t *testing.T) {
	status := &kvpb.StatusResponse{Members: []*kvpb.Member{{Name: "near", Reachable: true}, {Name: "far", Reachable: true}}}
	for roundTrip, want := range map[time.Duration]bool{time.Millisecond: false, 800 * time.Millisecond: true} {
		synctest.Test(t, func(t *testing.T) {
			answered := false
			awaitMembers(t.Context(), roundTrip, func(ctx context.Context, subject string) (*kvpb.StatusResponse, error) {
				if subject == api.SubjectStatus+".far" {
					answered = wait.Sleep(ctx, 5*time.Second)
				}
				return status, ctx.Err()
			})
			if answered != want {
				t.Errorf("round trip %v: waited for a route that takes 5 s: %t, want %t", roundTrip, answered, want)
			}
		})
	}
}
