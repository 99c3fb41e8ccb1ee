package roster

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mutant"
)

// States of a membership. The empty one is a node that is not a member yet.
const (
	StateMember   = "member"
	StateReplaced = "replaced" // a member again, that lacks some of what it had confirmed
	StateRemoved  = "removed"  // no member any more: the node does not start again
	// StateRestoring is of a directory that is being filled from a backup, or was when that
	// ended early: the node does not start.
	StateRestoring = "restoring"
	// StateDamaged is never stored: it is how a node answers a Hello that has
	// stopped because of what it found in its data.
	StateDamaged = "damaged"
)

// Membership is what a data directory knows of its part in the cluster. It must
// be as durable as the votes.
type Membership struct {
	// Incarnation is drawn when the directory is made: a member that begins
	// anew has another.
	Incarnation uint64 `json:"incarnation"`
	State       string `json:"state"`
	// Founders are the incarnations with which the cluster was founded.
	Founders map[uint64]uint64 `json:"founders,omitempty"`
	// MinTerm is the least term whose messages a replaced member listens to.
	MinTerm uint64 `json:"min_term,omitempty"`
	// Reason is why a replaced member began anew, for people.
	Reason string `json:"reason,omitempty"`
	// Roster is the newest that the node knows, Token the cluster's; neither is stored in
	// a cluster of version 0.
	Roster *command.Roster `json:"roster,omitempty"`
	Token  string          `json:"token,omitempty"`
	// Users count, and clients must log in, as far as the node knows. It is not stored in a
	// cluster of version 0 either.
	Users bool `json:"users,omitempty"`
	// Replaces is the member that is to be removed once this one votes, 0 for none.
	Replaces uint64 `json:"replaces,omitempty"`
	// Restored is set from a restore until the node has seen all other initial members without data.
	Restored bool `json:"restored,omitempty"`
}

// Hello is what a node without data asks the other members.
type Hello struct {
	Node        uint64 `json:"node"`
	Incarnation uint64 `json:"incarnation"`
	// After, if not 0, asks for a leader of a later term.
	After uint64 `json:"after,omitempty"`
	// Chain is told by a node with data; see Lineage.
	Chain *Chain `json:"chain,omitempty"`
	// UID is that of the cluster in the node's state, if it has one.
	UID string `json:"uid,omitempty"`
	// Version is the newest cluster version that the node's program knows. A node without
	// a Chain sends it, from cluster version 7 on.
	Version uint32 `json:"version,omitempty"`
}

// HelloReply answers a Hello. Term is 0 while the node takes no part in consensus.
type HelloReply struct {
	Membership
	Term    uint64 `json:"term"`
	Leading bool   `json:"leading"`
	// Committed is the commit index of a leader that serves, otherwise 0.
	Committed uint64 `json:"committed,omitempty"`
	// Heard is what this node remembers of the other's chain.
	Heard []Link `json:"heard,omitempty"`
	// Version is the newest cluster version that the node's program knows, Self how the
	// node is to stand in the roster.
	Version uint32          `json:"version,omitempty"`
	Self    *command.Member `json:"self,omitempty"`
}

// OtherCluster reports whether the two nodes have the data of different clusters, which
// their cluster id does not show if the founders had the same names.
func (h Hello) OtherCluster(r HelloReply) bool {
	return h.UID != "" && r.Roster.GetUid() != "" && h.UID != r.Roster.GetUid()
}

// HandsOver reports whether a leader of this term hands over because of h: it
// may count on what the node that asks had confirmed and has no longer.
func (h Hello) HandsOver(leading bool, term uint64) bool {
	return h.After > 0 && leading && term <= h.After
}

// Self is the node that decides.
type Self struct {
	ID, Incarnation uint64
	// Damaged: it has data, and found it damaged.
	Damaged bool
	// Roster is the newest that it knows. Of version 0, it has the founders as voters.
	Roster *command.Roster
}

// Since is what the leader must be later than under which a node begins anew: a term,
// which was fixed when the members had been changed so many times.
type Since struct{ Term, Changes uint64 }

// JoinOutcome is what a node is to do.
type JoinOutcome int

// The outcomes.
const (
	WaitFounders JoinOutcome = iota // ask again: not all founders have answered
	WaitLeader                      // ask again: no leader was elected without this node yet
	Found                           // be a founding member
	Belong                          // be the founding member that it was already
	Begin                           // begin anew as a replaced member
	Join                            // ask the leader to be added
	Removed                         // end: the cluster has removed this node
)

// JoinDecision is a JoinOutcome and what it takes.
type JoinDecision struct {
	Outcome JoinOutcome
	// Membership is to be stored before the node goes on; only with Found,
	// Belong and Begin.
	Membership Membership
	// Since is for the next DecideJoin; its term is what the next Hello asks for.
	Since Since
}

func isMember(r *command.Roster, id uint64) bool {
	return slices.ContainsFunc(r.Members, func(m *command.Member) bool { return m.Id == id })
}

// Newest is the roster that was changed most often, of this node and of those who
// replied.
func Newest(own *command.Roster, replies map[uint64]HelloReply) *command.Roster {
	for _, r := range replies {
		if r.Roster.GetChanges() > own.GetChanges() {
			own = r.Roster
		}
	}
	return own
}

// DecideJoin says what the replies to a Hello allow. since is the last decision's.
//
// A node that begins anew sets the term after which it wants a leader only when
// a majority, not counting itself, have told theirs: fewer may not know of the
// last leader that counted on the lost log. From then on it stays, whoever is
// silent for a while: each later one would cost the others another election. It is
// a majority of the voters that the leader knows as well: where the members have
// changed, the term is set anew.
func DecideJoin(self Self, replies map[uint64]HelloReply, since Since) JoinDecision {
	roster := Newest(self.Roster, replies)
	if roster.GetChanges() > since.Changes && !mutant.Is(mutant.TermOfOthers) {
		since = Since{Changes: roster.GetChanges()}
	}
	told := listen(self, replies, roster)
	switch {
	case self.Damaged && slices.Contains(roster.Removed, self.ID):
		return JoinDecision{Outcome: Removed}
	case roster.GetChanges() < since.Changes: // nobody answers who knows the members
	case !self.Damaged && roster.GetVersion() > 0 && !isMember(roster, self.ID):
		return JoinDecision{Outcome: Join}
	case !told.founded && theSame(told.all, roster.Voters):
		return JoinDecision{Outcome: Found, Membership: Membership{Incarnation: self.Incarnation, State: StateMember, Founders: told.all}}
	case !told.founded:
		return JoinDecision{Outcome: WaitFounders, Since: since}
	case mutant.Is(mutant.LostDiskVotes):
		return JoinDecision{Outcome: Begin, Membership: Membership{Incarnation: self.Incarnation, State: StateMember, Founders: told.founders}}
	case !self.Damaged && told.founders[self.ID] == self.Incarnation:
		return JoinDecision{Outcome: Belong, Membership: Membership{Incarnation: self.Incarnation, State: StateMember, Founders: told.founders}}
	case since.Term > 0 && told.leader.Term > since.Term:
		return JoinDecision{Outcome: Begin, Membership: Membership{
			Incarnation: self.Incarnation, State: StateReplaced, Founders: told.founders, MinTerm: told.leader.Term, Roster: told.leader.Roster,
		}}
	case since.Term == 0 && told.enough:
		since.Term = told.term
	}
	return JoinDecision{Outcome: WaitLeader, Since: since}
}
