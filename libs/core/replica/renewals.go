package replica

import (
	"slices"

	"github.com/kvorum/kvorum/libs/core/command"
)

// A large delete can occupy the applier for longer than a lease lives. Meanwhile, a renewal that has had its
// quorum round is answered from the applied state, unless a committed entry after it concerns its leases, users
// or roles. The entries that it passes are not acknowledged yet, so it counts as before them.

// Renewal names the leases that a Read renews.
type Renewal struct{ Leases []int64 }

// leaseChanges is what an entry can mean for renewals.
type leaseChanges struct {
	all    bool
	leases map[int64]bool // that it may grant or end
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

// expediteRenewals lowers the index that released renewals wait for, if the applier is stalled.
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

// unaffectedThrough is the last index that a renewal may pass.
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
