package console

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func TestElectionIsNoLostQuorum(t *testing.T) {
	state := func(ready bool) sample {
		return sample{Members: []memberView{{}}, statuses: []client.NodeStatus{{Status: &kvpb.StatusResponse{Ready: ready}}}}
	}
	for name, tt := range map[string]struct {
		last       sample
		leaderless int // samples
		want       bool
	}{
		"a start":        {sample{}, 3, true},
		"a failover":     {state(true), 3, true},
		"an outage":      {state(true), 1000, false},
		"a known outage": {state(false), 1, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := settled(t.Context(), tt.last, func(context.Context) sample { tt.leaderless--; return state(tt.leaderless < 0) })
			if got := s.quorate(); got != tt.want {
				t.Errorf("%s: quorum %v, want %v", name, got, tt.want)
			}
		})
	}
}
