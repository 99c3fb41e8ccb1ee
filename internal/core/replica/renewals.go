package replica

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
)

// Applying a large delete can take longer than a lease's TTL. So that leases survive, a renewal that a quorum has confirmed need
// not wait for such a stalled apply. The renewal is answered from the state that is already applied, unless one of the committed
// but unapplied entries concerns its leases, or users or roles. The unapplied entries have not been acknowledged to their clients
// yet, so the renewal can be linearized before them.

// Renewal names the leases that a Read renews.
type Renewal struct{ Leases []int64 }

// leaseChanges describes which renewals a log entry can affect.
type leaseChanges struct {
	// all is set if the entry changes users or roles, or cannot be decoded.
	all    bool
	leases map[int64]bool // the leases that the entry may grant or end
}

func leaseChangesOf(entry []byte) *leaseChanges {
	_, commands, err := command.Decode(entry)
	changes := &leaseChanges{all: err != nil, leases: map[int64]bool{}}
	for _, c := range commands {
		switch op := c.Op.(type) {
		case *command.Command_LeaseGrant:
			changes.leases[op.LeaseGrant.GetId()] = true
		case *command.Command_LeaseRevoke:
			changes.leases[op.LeaseRevoke.GetId()] = true
		case *command.Command_Expire:
			changes.leases[op.Expire.GetLease()] = true
		case *command.Command_Auth:
			changes.all = true
		}
	}
	return changes
}

// affects reports whether the entry must be applied before a renewal is answered.
func (a *applying) affects(r *Renewal) bool {
	if a.changes == nil {
		a.changes = leaseChangesOf(a.data)
	}
	return a.changes.all || (len(a.changes.leases) > 0 && slices.ContainsFunc(r.Leases, func(id int64) bool { return a.changes.leases[id] }))
}

// expediteRenewals keeps lease renewals from waiting for a log entry that takes long to apply. Among the reads that this step
// releases, it finds the renewals that no unapplied entry affects, and releases those at the applied index instead of their read
// index.
func (r *Replica) expediteRenewals() {
	if q := r.proposals.applying; len(q) == 0 || r.now-q[0].committed < r.cfg.Tuning.ApplyStall {
		return
	}
	early := ReleasedReads{Index: r.applied.index}
	for i := range r.effects.Reads {
		rel := &r.effects.Reads[i]
		rel.Reads = slices.DeleteFunc(rel.Reads, func(rd Read) bool {
			ready := rd.Renewal != nil && r.unaffectedThrough(rd.Renewal) >= rel.Index
			if ready {
				early.Reads = append(early.Reads, rd)
			}
			return ready
		})
	}
	if len(early.Reads) > 0 {
		r.effects.Reads = append(r.effects.Reads, early)
	}
}

// unaffectedThrough returns the highest index up to which no unapplied entry affects the renewal.
func (r *Replica) unaffectedThrough(renewal *Renewal) uint64 {
	index := r.applied.index
	for i := range r.proposals.applying {
		if a := &r.proposals.applying[i]; a.index != index+1 || a.affects(renewal) {
			break
		}
		index++
	}
	return index
}
