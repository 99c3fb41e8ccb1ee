package roster

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
)

// A standby is a permanent learner. It is marked in its incarnation, the random number that identifies a node's data directory:
// the low bits are standbyTag. A field of its own would have needed a new cluster version.
//
// No other node has such an incarnation, because the tag is even, and all releases draw odd incarnations. The roster keeps a
// member's first incarnation, so the member remains a standby after the loss of its disk.
const (
	standbyTag  = 0x57be
	standbyMask = 0xffff
)

// StandbyIncarnation turns a random number into the incarnation with which a standby joins.
func StandbyIncarnation(random uint64) uint64 { return random&^standbyMask | standbyTag }

// IsStandby reports whether a member has joined as a standby, and has not been promoted.
func IsStandby(r *command.Roster, id uint64) bool {
	return joinsAsStandby(Find(r, id)) && !slices.Contains(r.Voters, id)
}

func joinsAsStandby(m *command.Member) bool {
	return m.GetStaysLearner() && m.Incarnation&standbyMask == standbyTag
}
