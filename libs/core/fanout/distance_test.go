package fanout_test

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/fanout"
	"github.com/kvorum/kvorum/libs/core/grant"
)

// The far replica starts first. The near one takes over once, after the hold-down, although its round
// trips then become the slower ones, as they do on a busy machine.
func TestNearestReplicaPublishes(t *testing.T) {
	var leader grant.Leader
	leader.Lead(1, -grant.Period)
	replicas := []*fanout.Replica{fanout.NewReplica("far", fanout.Limits{}), fanout.NewReplica("near", fanout.Limits{})}
	roundTrips := []fanout.Instant{30 * ms, 2 * ms}
	for _, r := range replicas {
		r.Begin(api.Position{})
	}
	var movedAt fanout.Instant
	silentSteps := 0
	for now := ms; now < 30_000*ms; now += 50 * ms {
		var holders []int
		for i, r := range replicas {
			request, _ := r.Ask(now)
			if request != nil {
				answer := leader.Answer(request, int64(now))
				r.Measured(now, now+roundTrips[i], answer)
				r.Answered(now, answer, false)
			}
			if holding, _ := r.Settle(now); holding {
				holders = append(holders, i)
			}
		}
		switch {
		case len(holders) == 0:
			silentSteps++
			continue
		case len(holders) > 1, holders[0] == 0 && movedAt != 0:
			t.Fatalf("at %d ms, the holders are %v", now/ms, holders)
		case holders[0] == 1 && movedAt == 0:
			movedAt, roundTrips[1] = now, 90*ms
		}
		replicas[1-holders[0]].Progress(api.Position{}, now)
	}
	if hold := fanout.Instant(grant.HoldDown); movedAt < hold || movedAt > hold+1500*ms || silentSteps > 1 {
		t.Errorf("the grant moved at %d ms, and nobody held it for %d steps", movedAt/ms, silentSteps)
	}
}
