package member

import (
	"errors"

	"github.com/kvorum/kvorum/internal/core/lease"
	"github.com/kvorum/kvorum/internal/core/lock"
	"github.com/kvorum/kvorum/internal/core/replica"
)

// Waited carries out the effects of lock.Waits that concern leases and consensus. The code that drives the Member calls it during
// a step.
//
// A lease that was granted for a lock request is kept alive while the request waits. When the wait ends, the lease is renewed,
// and then a linearizable read confirms the answer with a quorum. The function read creates that replica.Read. If the lease is
// already expiring, which the state machine may not show yet, the request is refused instead.
func (m *Member) Waited(e lock.Effects, read func(*lock.Wait) replica.Read) {
	for _, id := range e.Keep {
		m.Leases.clock.Keep(id)
	}
	for _, id := range e.Release {
		m.Leases.clock.Release(id)
	}
	for _, w := range e.Ended {
		rd := read(w)
		if w.Kept != 0 {
			_, err := m.Leases.clock.Renew(w.Kept, m.now)
			if err != nil && !errors.Is(err, lease.ErrNotLeading) { // if this node is not the leader, the read below fails anyway
				m.refused(rd.Tag, lock.ErrGone(w.Waiter, true))
				continue
			}
		}
		rd.Term = w.Term
		m.readRenewed(rd, w.Kept)
	}
}
