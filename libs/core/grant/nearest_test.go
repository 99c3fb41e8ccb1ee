package grant

import (
	"testing"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// asks is a request of a replica that has measured its round trip in term 3.
func asks(replica string, micros int64) *kvpb.GrantRequest {
	return &kvpb.GrantRequest{Replica: replica, RoundTripMicros: micros, RoundTripTerm: 3, RoutedNodes: 3, Published: &kvpb.Position{}}
}

// farHolder returns a leader whose holder "far" has renewed its grant at the time Period.
func farHolder() *Leader {
	l := &Leader{}
	l.Lead(3, 0)
	l.Answer(asks("far", 30_000), Period)
	l.Answer(asks("far", 30_000), Period)
	return l
}

func TestHandoverToNearerReplica(t *testing.T) {
	l := farHolder()
	yields := asks("far", 30_000)
	yields.Yielded, yields.Published = &kvpb.Epoch{Term: 3, N: 1}, &kvpb.Position{Revision: 7}
	for i, r := range []*kvpb.GrantRequest{asks("near", 1000), asks("far", 30_000), asks("near", 1000), yields, asks("other", 100)} {
		if answer := l.Answer(r, Period+ms); answer.GetGranted() || answer.GetHolder() != "near" {
			t.Fatalf("request %d: %v, want a refusal that names the successor", i, answer)
		}
	}
	answer := l.Answer(asks("near", 1000), Period+2*ms)
	if !answer.GetGranted() || answer.GetEpoch().GetN() != 2 || answer.GetResume().GetRevision() != 7 {
		t.Errorf("the successor gets %v, want epoch 3.2 from revision 7", answer)
	}
}

func TestNoHandover(t *testing.T) {
	for name, r := range map[string]*kvpb.GrantRequest{
		"hardly nearer":            asks("b", 29_600),
		"not measured":             asks("b", 0),
		"measured in another term": {Replica: "b", RoundTripMicros: 1, RoundTripTerm: 2, RoutedNodes: 3},
		"lacks a route to a node":  {Replica: "b", RoundTripMicros: 1, RoundTripTerm: 3, RoutedNodes: 2},
	} {
		l := farHolder()
		l.Answer(r, Period+ms)
		if !l.Answer(asks("far", 30_000), Period+2*ms).GetGranted() {
			t.Errorf("%s: the holder has lost the grant", name)
		}
	}
}

// If the successor dies, the holder gets the grant back, and keeps it for the rest of the hold-down.
func TestFailedHandover(t *testing.T) {
	l := farHolder()
	l.Answer(asks("near", 1000), Period)
	for now := 3*Period + 1; now < Period+HoldDown; now += 100 * ms {
		if answer := l.Answer(asks("far", 30_000), now); !answer.GetGranted() || answer.GetEpoch().GetN() != 2 {
			t.Fatalf("at %d ms, the old holder gets %v, want epoch 3.2", now/ms, answer)
		}
		l.Answer(asks("near again", 1000), now)
	}
}

// A standby without a route to the holder repeats nothing, because the leader tells it the holder's position.
func TestStandbyLearnsHoldersPosition(t *testing.T) {
	l := farHolder()
	l.Answer(&kvpb.GrantRequest{Replica: "far", Published: &kvpb.Position{Revision: 7}}, Period)
	if answer := l.Answer(&kvpb.GrantRequest{Replica: "b"}, Period); answer.GetGranted() || answer.GetResume().GetRevision() != 7 {
		t.Errorf("the standby gets %v, want a refusal with revision 7", answer)
	}
	l.Answer(&kvpb.GrantRequest{Replica: "far", Published: &kvpb.Position{Revision: 9}, Release: true}, Period)
	if answer := l.Answer(asks("b", 0), Period); !answer.GetGranted() || answer.GetResume().GetRevision() != 9 {
		t.Errorf("after the release, the standby gets %v, want the grant from revision 9", answer)
	}
}
