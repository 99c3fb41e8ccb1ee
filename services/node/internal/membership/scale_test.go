package membership

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/services/node/statefulset"
)

// An empty node may give up its cluster only if Kubernetes can tell that no other member has data.
func TestOthersWerePods(t *testing.T) {
	const gone = 99
	t.Setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1") // no request is made
	t.Setenv("KUBERNETES_SERVICE_PORT", "1")
	set := must.In(t).Get(statefulset.Open("kv"))
	p := newPair(t)
	waittest.Until(t, "the other node is reachable", func() bool { return p.peers.Reachable(p.other) })
	for name, c := range map[string]struct {
		set    *statefulset.Set
		others []*command.Member
		want   bool
	}{
		"no other member":       {set, nil, true},
		"a pod that is gone":    {set, []*command.Member{{Id: gone, Name: "kv-1"}}, true},
		"a pod that still runs": {set, []*command.Member{{Id: gone, Name: "kv-1"}, {Id: p.other, Name: "kv-2"}}, false},
		"a member on a machine": {set, []*command.Member{{Id: gone, Name: "machine-1"}}, false},
		"a member without name": {set, []*command.Member{{Id: gone}}, false},
		"outside of Kubernetes": {nil, nil, false},
	} {
		p.Set = c.set
		p.data.SetRoster(&command.Roster{Members: append(c.others, &command.Member{Id: p.data.NodeID, Name: "kv-0"})})
		if got := p.othersWerePods(); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
