package replica

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
)

// disk tracks the durable appends that are in progress.
type disk struct {
	hard        *raftpb.HardState // the raft hard state that was last handed out to be written to the log
	outstanding int
	since       int64 // approximately when the oldest outstanding append began
	previous    int64 // how long the last completed append took, including its time in the queue
	probe       stallProbe
}

// stallProbe is an empty log entry that a leader proposes while its own disk sync is overdue. The followers' acknowledgements of
// this entry show whether their disks have stalled too. Earlier acknowledgements cannot show that, because a stall of shared
// storage may have begun just after them.
type stallProbe struct {
	index, term uint64
	// sent is when the entry was proposed. acknowledged is when the first follower had acknowledged it, or 0 until then.
	sent, acknowledged int64
}

// stallFactor is how many times faster than the leader's stalled disk sync a follower's sync must be for the follower to take
// over the leadership.
const stallFactor = 3

func (d *disk) begin(now int64) {
	if d.outstanding == 0 {
		d.since = now
	}
	d.outstanding++
}

func (d *disk) done(took, now int64) {
	d.outstanding--
	d.since, d.previous, d.probe = now, took, stallProbe{}
}

// diskAge is how long the disk has been working on the current write. Time in the queue does not count.
func (r *Replica) diskAge() int64 {
	since := r.disk.since
	if r.cfg.DiskBusy != nil {
		since = r.cfg.DiskBusy()
	}
	if r.disk.outstanding == 0 || since == 0 {
		return 0
	}
	return r.now - since
}

// checkDisk transfers the leadership if this node's disk has stalled and a follower's disk has not. No write is answered during
// the stall, so unlike compareWithFollowers, checkDisk does not wait for several measurements. A failed transfer is repeated.
func (r *Replica) checkDisk() {
	d, limit := &r.disk, r.cfg.Tuning.DiskSilence
	if d.outstanding == 0 || !r.role.Leading || len(r.voters) < 3 {
		return
	}
	// The age at which a sync counts as overdue grows with the duration of the previous sync. Otherwise, on a disk that is always
	// slow, the sync of each stallProbe entry would cause another such entry.
	age := r.diskAge()
	if age < max(limit/2, 2*min(d.previous, latencyTimeoutsMax*limit)) || r.rn.BasicStatus().LeadTransferee != 0 {
		return
	}
	p := &d.probe
	if p.term != r.role.Term {
		if r.rn.Propose(nil) == nil {
			*p = stallProbe{index: r.lastIndex + 1, term: r.role.Term, sent: r.now}
		}
		return
	}
	to, has := r.bestFollower(0)
	if has < p.index {
		return
	}
	if p.acknowledged == 0 {
		p.acknowledged = r.now
	}
	took := p.acknowledged - p.sent
	if age >= limit && r.now-p.sent >= stallFactor*took && r.followersHeard() > len(r.voters)/2 {
		if fit := r.candidates(); len(fit) > 0 && r.rn.Status().Progress[fit[0].id].Match >= p.index {
			to = fit[0].id // prefer the best candidate, because the follower with the longest log may lack disk space or NATS routes
		}
		r.moveLeadership(Move{To: to, Reason: MoveDisk,
			Detail: fmt.Sprintf("this node's disk has not responded for %d ms, and a follower has synced within %d ms", age/millisecond, took/millisecond)})
	}
}
