package health

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func TestElectionIsNoLostQuorum(t *testing.T) {
	state := func(ready bool) Sample {
		return Sample{Members: []Member{{}}, Statuses: []client.NodeStatus{{Status: &kvpb.StatusResponse{Ready: ready}}}}
	}
	for name, tt := range map[string]struct {
		last       Sample
		leaderless int // samples
		want       bool
	}{
		"a start":        {Sample{}, 3, true},
		"a failover":     {state(true), 3, true},
		"an outage":      {state(true), 1000, false},
		"a known outage": {state(false), 1, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := settled(t.Context(), tt.last, func(context.Context) Sample { tt.leaderless--; return state(tt.leaderless < 0) })
			if got := s.Quorate(); got != tt.want {
				t.Errorf("%s: quorum %v, want %v", name, got, tt.want)
			}
		})
	}
}
