package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/command"
)

// proposals are a leader's: those that wait for an entry, and those behind the
// entries that it proposed, oldest first.
type proposals struct {
	origin   uint64
	sequence uint64

	line
	proposed []*group
	inFlight map[string]inFlight // the commands of proposed, by message id
	applying []applying          // committed, oldest first
	lost     []Proposal
	pacer    pacer
}

// group is what one proposed entry carries.
type group struct {
	sequence  uint64
	term      uint64
	began     int64
	bytes     int
	proposals []Proposal
	expired   bool // proposals were reported as expired; the entry may still be committed
	repeats   []Repeat
}

// applying is a committed entry of this node that is not applied yet.
type applying struct {
	index           uint64
	bytes, commands int
	committed       int64 // the time
	data            []byte
	changes         *leaseChanges // of data, once a renewal has asked
}

// The sequence starts at a random place, so that an entry which an earlier
// life of this node proposed is not taken for one of this life.
func newProposals(cfg Config) proposals {
	return proposals{origin: cfg.ID, sequence: cfg.Nonce, line: newLine(), inFlight: map[string]inFlight{}, pacer: newPacer(cfg.Tuning.GatherDelay)}
}

// Propose queues a command for the log. If there are too many, the next Effects
// refuses one, and all if this node turns out not to lead.
func (r *Replica) Propose(p Proposal) {
	q, t := &r.proposals, &r.cfg.Tuning
	r.reports.Request(len(p.Command))
	if r.role.Serving && q.attach(p, r.role.Term) {
		return
	}
	q.pacer.Arrived(r.now)
	q.add(p)
	for len(q.waiting) > t.Queue || q.bytes > t.QueueBytes {
		r.effects.Refused = append(r.effects.Refused, Refusal{q.drop(), CauseOverloaded})
	}
}

// propose turns waiting proposals into entries: as soon as the disk is idle and the
// pacer allows, or when they fill an entry. One write takes
// ProposeBytes or little more: a disk that is only busy must answer within
// Tuning.DiskSilence.
func (r *Replica) propose() {
	q, t := &r.proposals, &r.cfg.Tuning
	if len(q.waiting) == 0 {
		return
	}
	if !r.role.Serving {
		r.refuseWaiting(CauseNoLeader)
		return
	}
	for size := 0; len(q.waiting) > 0 && size < t.ProposeBytes && r.room() && (r.disk.outstanding == 0 && r.now >= q.due() || len(q.waiting) >= t.EntryCommands); {
		q.pacer.Started(len(q.waiting), r.now)
		g, data := q.gather(t, r.role.Term, r.Time())
		if len(g.proposals) == 0 {
			continue
		}
		g.began = r.now
		size += len(data)
		if err := r.rn.Propose(data); err != nil {
			// Dropped by raft: too much is uncommitted, or the leadership is gone.
			cause := CauseOverloaded
			if r.rn.BasicStatus().Lead != r.cfg.ID {
				cause = CauseNoLeader
			}
			for _, p := range q.abandon(g) {
				r.effects.Refused = append(r.effects.Refused, Refusal{p, cause})
			}
			continue
		}
		q.proposed = append(q.proposed, g)
	}
}

// room reports whether more may be proposed: what waits in the log waits in the order
// in which it came, and no share of a sender holds there. Every read
// also waits until what is committed is applied, so that counts too.
func (r *Replica) room() bool {
	bytes, committedBytes, commands := 0, 0, 0
	for _, g := range r.proposals.proposed {
		if g.term == r.role.Term {
			bytes, commands = bytes+g.bytes, commands+len(g.proposals)
		}
	}
	for _, a := range r.proposals.applying {
		committedBytes, commands = committedBytes+a.bytes, commands+a.commands
	}
	return bytes < r.cfg.Tuning.ProposedBytes && committedBytes < proposedBytesMax && commands < unappliedCommandsMax
}

// applied forgets the entries up to an index.
func (q *proposals) applied(index uint64) {
	q.applying = slices.DeleteFunc(q.applying, func(a applying) bool { return a.index <= index })
}

// due is when what waits may be proposed while the disk is idle: 0 for at once.
func (q *proposals) due() int64 { return q.pacer.Due(len(q.proposed), len(q.waiting)) }

func (r *Replica) refuseWaiting(cause Cause) {
	for _, p := range r.proposals.take(len(r.proposals.waiting)) {
		r.effects.Refused = append(r.effects.Refused, Refusal{p, cause})
	}
}

// gather takes the next entry's commands off the queue and encodes the entry.
// The group is empty if all of them were repeats.
func (q *proposals) gather(t *Tuning, term uint64, time int64) (*group, []byte) {
	n, size := 0, 0
	for n < len(q.waiting) && n < t.EntryCommands {
		c := q.waiting[n].Command
		if n > 0 && size+len(c) > t.EntryBytes {
			break
		}
		size += len(c) + command.PrefixBytes
		n++
	}
	taken, commands := q.take(n), make([][]byte, 0, n)
	g := &group{sequence: q.sequence, term: term, proposals: taken[:0]}
	for _, p := range taken {
		if !q.attach(p, term) {
			g.proposals, commands = append(g.proposals, p), append(commands, p.Command)
			g.bytes += len(p.Command) + command.PrefixBytes
			q.track(g)
		}
	}
	if len(commands) == 0 {
		return g, nil
	}
	q.sequence++
	h := command.Header{Origin: q.origin, Sequence: g.sequence, Time: time, Count: len(commands)}
	return g, command.Append(make([]byte, 0, command.HeaderBytes+g.bytes), h, commands)
}

// committed pairs a committed entry with its proposals, where they are this
// node's. Own entries commit in the order they were proposed, so older groups
// that were passed over have lost their place in the log.
func (q *proposals) committed(e *raftpb.Entry, now int64) Committed {
	c := Committed{Entry: e}
	data, _, err := Payload(e)
	if err != nil || len(data) == 0 {
		return c
	}
	h, err := command.DecodeHeader(data)
	if err != nil {
		return c // the state machine refuses the entry, and says why
	}
	c.Header = h
	if h.Origin != q.origin {
		return c
	}
	a := applying{index: e.GetIndex(), committed: now, data: data} // also if its proposals have expired
	for i, g := range q.proposed {
		if g.sequence == h.Sequence {
			for _, passed := range q.proposed[:i] {
				q.lost = append(q.lost, q.abandon(passed)...)
			}
			q.untrack(g)
			if c.Repeats = g.repeats; !g.expired {
				c.Proposals = g.proposals
			}
			a.bytes, a.commands = g.bytes, len(g.proposals)
			q.proposed = slices.Delete(q.proposed, 0, i+1)
			if q.pacer.Completed(now-g.began, now); len(q.proposed) == 0 {
				q.pacer.Drained(len(g.proposals), len(q.waiting), now, now-g.began)
			}
			break
		}
	}
	q.applying = append(q.applying, a)
	return c
}

func (q *proposals) takeLost() []Proposal {
	lost := q.lost
	q.lost = nil
	return lost
}

// expire gives up what is past its deadline, what was proposed by whole entries.
func (r *Replica) expire() {
	q := &r.proposals
	cause := CauseNoLeader
	if r.role.Serving {
		cause = CauseOverloaded
	}
	for _, p := range q.expire(r.now) {
		r.effects.Refused = append(r.effects.Refused, Refusal{p, cause})
	}
	// An entry of this leadership stays until it is committed: it takes up room, and repeats attach to it.
	q.proposed = slices.DeleteFunc(q.proposed, func(g *group) bool {
		r.effects.Expired = append(r.effects.Expired, g.expire(r.now)...)
		over := g.expired && len(g.repeats) == 0 && (!r.role.Leading || g.term != r.role.Term)
		if over {
			q.untrack(g)
		}
		return over
	})
	r.expireReads()
}
