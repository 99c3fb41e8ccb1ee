package console

import (
	"strings"
	"testing"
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
