package console

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
)

// A status request that times out does not prove that the cluster has lost its quorum.
func TestVerdictWithoutMajority(t *testing.T) {
	ready := memberView{Name: "a", Votes: true, Answers: true, Ready: true}
	for want, answers := range map[string]bool{"Cannot reach b, c. Unless they are running": false, "No quorum:": true} {
		mood, text := verdict([]memberView{ready, {Name: "b", Votes: true, Answers: answers}, {Name: "c", Votes: true, Answers: answers}})
		if mood != "bad" || !strings.HasPrefix(text, want) {
			t.Errorf("got %s: %q, want %q", mood, text, want)
		}
	}
}

func TestElectionIsNoLostQuorum(t *testing.T) {
	state := func(ready bool) sample {
		return sample{Members: []memberView{{Votes: true, Answers: true, Ready: ready}}}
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
			if got := quorate(s.Members); got != tt.want {
				t.Errorf("%s: quorum %v, want %v", name, got, tt.want)
			}
		})
	}
}
