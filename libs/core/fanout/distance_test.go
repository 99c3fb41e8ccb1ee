package fanout_test

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/fanout"
	"github.com/kvorum/kvorum/libs/core/grant"
)

// The far replica starts first. The near one takes over once, after the hold-down, although most of its round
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
				took := roundTrips[i]
				if i == 1 && now%(4000*ms) == ms {
					took = 2 * ms
				}
				r.Measured(now, now+took, answer)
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

// Plain subscribers do not keep a standby awake, and nobody publishes progress during a handover. If the
// two replicas went idle then, the old holder would not confirm, and its last events would be repeated.
func TestNobodyRestsDuringHandover(t *testing.T) {
	for name, answers := range map[string][]*kvpb.GrantResponse{
		"the successor":  {{Holder: "a"}},
		"the old holder": {{Granted: true, ForMillis: 500, Epoch: &kvpb.Epoch{Term: 1, N: 1}}, {Holder: "b"}},
	} {
		r := fanout.NewReplica("a", fanout.Limits{})
		r.Interest = func(string) bool { return false }
		r.Begin(api.Position{})
		r.Progress(api.Position{}, ms)
		now := 1000 * ms
		for _, answer := range answers {
			now += ms
			r.Answered(now, answer, false)
			r.Settle(now)
		}
		if request, _ := r.Ask(now); request == nil || r.Rests(now) {
			t.Errorf("%s has stopped asking for the grant", name)
		}
		r.Answered(now+ms, &kvpb.GrantResponse{Holder: "c"}, false)
		if !r.Rests(now + ms) {
			t.Errorf("%s does not rest after the handover", name)
		}
	}
}

// A replica that gets no progress messages must still follow the store, or it could never take over as the nearest.
func TestStandbyBeginsWithoutRouteToHolder(t *testing.T) {
	var l fanout.Lifecycle
	l.Wake("a", fanout.Limits{}, nil)
	refuse := func(now fanout.Instant, revision int64) bool {
		answer := &kvpb.GrantResponse{Holder: "b", Resume: &kvpb.Position{Revision: revision}}
		l.Answered(now, answer, false)
		return l.Refused(now, answer)
	}
	if refuse(ms, 5) || refuse(fanout.Instant(grant.Period), 6) || l.Resumes() {
		t.Fatal("the replica has begun while the holder may be one that has crashed")
	}
	if !refuse(2000*ms, 7) || !l.Begun() || l.From().Revision != 7 {
		t.Fatalf("the replica follows from %v (begun: %t), want revision 7", l.From(), l.Begun())
	}
}
