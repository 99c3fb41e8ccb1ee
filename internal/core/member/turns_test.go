package member

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/replica"
)

// Nobody is told to hold a lock whose lease is about to end, though the state does not
// show that yet.
func TestTurnWithEndingLease(t *testing.T) {
	s := newSolo(t, 1)
	s.lead()
	s.propose("a", grant(7, 1000))
	s.step(1)
	s.settle()
	turn := func() {
		e := lock.Effects{Ended: []*lock.Wait{{Term: s.role.Term, Kept: 7}}}
		s.in.Calls = append(s.in.Calls, func() {
			s.member.Waited(e, func(*lock.Wait) replica.Read { return replica.Read{Deadline: s.now + 1e12, Tag: "turn"} })
		})
		s.step(0)
	}
	turn()
	s.want("while it lives")
	for s.member.Leases.outstanding == 0 {
		s.step(100)
	}
	turn()
	s.want("while its end is written", "turn lease_not_found")
}
