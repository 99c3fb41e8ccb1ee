// Package joining decides how a storage node becomes a member of its cluster:
// as a founder on the first start, as the founder that it already is, or anew,
// after its data was lost or found damaged. It does no I/O: the node asks the
// other members, and Decide says what their replies allow.
//
// # What it guarantees
//
// Suppose a node has voted or confirmed entries, and then loses its data. If it
// started over as if nothing had happened, it could elect a leader, together
// with a node that is behind, that lacks acknowledged writes. So a node without
// data never decides alone. It asks the other members first: those of the newest roster
// that anybody tells of, or the founders as long as the members are no part of the state
// (package roster). They may change while it waits.
//
//   - All founders have empty disks: the cluster is founded. Each node records
//     the incarnations of all, random ids that were drawn when their
//     directories were created. The first start therefore needs all founders. A
//     node with damaged data does not count as empty: as long as one answers,
//     no cluster is founded.
//   - A founder knows this cluster as founded with this node's incarnation:
//     this node is a founder too.
//   - A founder knows it as founded with another incarnation, or this node's
//     data is damaged: the node needs a leader that was elected after it had
//     stopped. An older leader, which still counts on the lost log, hands over.
//     Under the new leader the node begins anew. Whatever it had confirmed earlier
//     is in that leader's log, because the others elected it. Until the node has
//     applied everything that was committed when it asked, it helps to elect only
//     who has at least that log.
//   - The members are known, and this node is none: an empty one asks to be added, as
//     another node than it may have been. One with data was removed, and ends.
//   - The node's data is an older copy of itself: it has lost what it confirmed
//     since, and cannot tell. Members that have heard from it since then can
//     (Lineage), and it is treated like a node with damaged data.
//
// # What it does not
//
// If a majority has no data, Decide decides nothing, and nothing more is lost.
// An operator has to resolve this.
//
// A node that founded its cluster alone knows nobody whom it could ask. With an empty
// disk it would found another cluster, so the node admits no member until its settings
// name other nodes.
package joining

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

// Reply answers a Hello. Term is 0 while the node takes no part in consensus.
type Reply struct {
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
func (h Hello) OtherCluster(r Reply) bool {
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

// Outcome is what a node is to do.
type Outcome int

// The outcomes.
const (
	WaitFounders Outcome = iota // ask again: not all founders have answered
	WaitLeader                  // ask again: no leader was elected without this node yet
	Found                       // be a founding member
	Belong                      // be the founding member that it was already
	Begin                       // begin anew as a replaced member
	Join                        // ask the leader to be added
	Removed                     // end: the cluster has removed this node
)

// Decision is an Outcome and what it takes.
type Decision struct {
	Outcome Outcome
	// Membership is to be stored before the node goes on; only with Found,
	// Belong and Begin.
	Membership Membership
	// Since is for the next Decide; its term is what the next Hello asks for.
	Since Since
}

func isMember(r *command.Roster, id uint64) bool {
	return slices.ContainsFunc(r.Members, func(m *command.Member) bool { return m.Id == id })
}

// Newest is the roster that was changed most often, of this node and of those who
// replied.
func Newest(own *command.Roster, replies map[uint64]Reply) *command.Roster {
	for _, r := range replies {
		if r.Roster.GetChanges() > own.GetChanges() {
			own = r.Roster
		}
	}
	return own
}

// Decide says what the replies to a Hello allow. since is the last decision's.
//
// A node that begins anew sets the term after which it wants a leader only when
// a majority, not counting itself, have told theirs: fewer may not know of the
// last leader that counted on the lost log. From then on it stays, whoever is
// silent for a while: each later one would cost the others another election. It is
// a majority of the voters that the leader knows as well: where the members have
// changed, the term is set anew.
func Decide(self Self, replies map[uint64]Reply, since Since) Decision {
	roster := Newest(self.Roster, replies)
	if roster.GetChanges() > since.Changes && !mutant.Is(mutant.TermOfOthers) {
		since = Since{Changes: roster.GetChanges()}
	}
	told := listen(self, replies, roster)
	switch {
	case self.Damaged && slices.Contains(roster.Removed, self.ID):
		return Decision{Outcome: Removed}
	case roster.GetChanges() < since.Changes: // nobody answers who knows the members
	case !self.Damaged && roster.GetVersion() > 0 && !isMember(roster, self.ID):
		return Decision{Outcome: Join}
	case !told.founded && theSame(told.all, roster.Voters):
		return Decision{Outcome: Found, Membership: Membership{Incarnation: self.Incarnation, State: StateMember, Founders: told.all}}
	case !told.founded:
		return Decision{Outcome: WaitFounders, Since: since}
	case mutant.Is(mutant.LostDiskVotes):
		return Decision{Outcome: Begin, Membership: Membership{Incarnation: self.Incarnation, State: StateMember, Founders: told.founders}}
	case !self.Damaged && told.founders[self.ID] == self.Incarnation:
		return Decision{Outcome: Belong, Membership: Membership{Incarnation: self.Incarnation, State: StateMember, Founders: told.founders}}
	case since.Term > 0 && told.leader.Term > since.Term:
		return Decision{Outcome: Begin, Membership: Membership{
			Incarnation: self.Incarnation, State: StateReplaced, Founders: told.founders, MinTerm: told.leader.Term, Roster: told.leader.Roster,
		}}
	case since.Term == 0 && told.enough:
		since.Term = told.term
	}
	return Decision{Outcome: WaitLeader, Since: since}
}
