package roster

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mutant"
)

// replySummary combines the replies to a Hello.
type replySummary struct {
	all      map[uint64]uint64 // the incarnations of this node and of the nodes that replied
	founded  bool              // some node has the cluster's data, or once had it
	founders map[uint64]uint64 // the incarnations of the nodes that founded the cluster, by id; nil if no node knows them
	leader   HelloReply        // the reply of the leader with the highest term, if it knows the newest roster
	enough   bool              // a majority of the voters have reported their terms
	term     uint64            // the highest term, ignoring removed nodes, whose terms may be arbitrary
}

func listen(self Self, replies map[uint64]HelloReply, roster *command.Roster) replySummary {
	t := replySummary{all: map[uint64]uint64{self.ID: self.Incarnation}, founded: self.Damaged}
	voters, count := roster.Voters, 0
	if mutant.Is(mutant.TermOfOthers) {
		voters = self.Roster.Voters
	}
	for id, r := range replies {
		t.all[id] = r.Incarnation
		if r.State == "" {
			continue
		}
		t.founded = true
		if r.Founders != nil {
			t.founders = r.Founders
		}
		if r.Leading && r.Term > t.leader.Term && r.Roster.GetChanges() == roster.GetChanges() {
			t.leader = r
		}
		if r.State == StateMember && r.Term > 0 && slices.Contains(voters, id) {
			count++
		} else if slices.Contains(roster.Removed, id) || mutant.Is(mutant.TermOfOthers) {
			continue
		}
		t.term = max(t.term, r.Term)
	}
	t.enough = count > len(voters)/2
	return t
}

// theSame reports whether the keys of nodes are exactly the given ids.
func theSame(nodes map[uint64]uint64, ids []uint64) bool {
	for _, id := range ids {
		if _, ok := nodes[id]; !ok {
			return false
		}
	}
	return len(nodes) == len(ids)
}
