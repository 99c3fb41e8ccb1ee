package replica

import (
	"cmp"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// A leader transfers the leadership to a follower that would be a better leader, judging first by connectivity, then by latency,
// and then by priority. None of these criteria plays a part in elections, so they cannot delay an election.

const (
	// A node is slower than another if its latency exceeds twice the other's plus latencyMargin.
	latencyMargin = 10 * millisecond
	// A node with a higher leader priority may have a long round trip to its peers because it is near the clients. So this much
	// of its round-trip time is ignored when latencies are compared. The allowance is smaller for a follower than for a leader;
	// otherwise the leadership could move back and forth.
	preferredFollowerDistance = 150 * millisecond
	preferredLeaderDistance   = 200 * millisecond
	// evidenceNeeded is the score at which a leader transfers the leadership to a healthier follower. Each measurement interval
	// that shows a healthier follower adds 1 to the score, and each that shows none subtracts 1.
	evidenceNeeded = 7
	// isolatedWeight is what a measurement interval adds to the score for a transfer while the leader reaches no majority. That
	// case is urgent, because lease renewals fail meanwhile.
	isolatedWeight = 3
	// holdDownFactor times Tuning.PriorityWait is the longest pause between leadership transfers (see holdDown). It is also how
	// long the effect of Replica.Pin lasts.
	holdDownFactor = 60
)

// Move is a transfer of the leadership that a leader has begun by itself.
type Move struct {
	To     uint64
	Reason MoveReason
	// Detail has the measurements behind the reason, as a sentence for the log.
	Detail string
}

// MoveReason says in which respect the new leader is better than the old one.
type MoveReason string

// These are the reasons for a Move. MoveRoundTrip can be caused by the network or by a lack of CPU.
const (
	MoveConnectivity MoveReason = "connectivity"
	MoveDisk         MoveReason = "disk"
	MoveRoundTrip    MoveReason = "round_trip"
	MovePriority     MoveReason = "priority"
)

// succession is a leader's state for choosing a successor.
type succession struct {
	// offers has the newest offer to take over the leadership from each follower that can lead.
	offers   map[uint64]offer
	evidence int // the score that a follower is healthier than this leader, from 0 to evidenceNeeded
	// byPriority delays this node's next transfer of the leadership to a node with a higher priority.
	byPriority holdDown
	// chosen is the node to which an operator has asked this leader to hand over, or 0.
	chosen uint64
	// transferUntil is when the newest transfer should be complete.
	transferUntil int64
	// An operator has chosen this node as the leader of pinnedTerm. Until pinnedUntil, the node does not transfer the leadership
	// because of priority. Until then, latency comparisons also ignore pinnedDistance, the round-trip time to a quorum that the
	// node had when it was chosen.
	pinnedTerm                  uint64
	pinnedUntil, pinnedDistance int64
}

// holdDown is a pause after a leadership transfer. It doubles if another transfer follows soon.
type holdDown struct{ until, pause int64 }

func (h *holdDown) begin(now, shortest int64) {
	longest := holdDownFactor * shortest
	if now < h.until {
		return // a repeated attempt at the same transfer does not lengthen the pause
	}
	if now-h.until > longest {
		h.pause = 0
	}
	h.pause = min(max(2*h.pause, shortest), longest)
	h.until = now + h.pause
}

// candidate is a voter as a possible leader.
type candidate struct {
	id uint64
	offer
	latencyEstimate
}

// slowerThan returns whether c is much slower than other because of its disk or its round trips, or "" if c is not much slower.
// It compares only the measurements that both nodes have. Up to excused nanoseconds of c's shortest round-trip time are ignored.
func (c candidate) slowerThan(other candidate, excused int64) MoveReason {
	var disk, link int64 // by how much c's sync time and round trip exceed twice those of other
	if c.Sync > 0 && other.Sync > 0 {
		disk = c.Sync - 2*other.Sync
	}
	if c.RoundTrip > 0 && other.RoundTrip > 0 {
		link = max(c.RoundTrip-min(excused, c.Distance), 0) - 2*other.RoundTrip
	}
	switch {
	case disk+link <= latencyMargin:
		return ""
	case disk > link:
		return MoveDisk
	}
	return MoveRoundTrip
}

// compareWithFollowers runs once per measurement interval. It begins a transfer of the leadership if a follower has proved to be
// a better leader.
func (r *Replica) compareWithFollowers(diskMeasured bool) {
	s := &r.succession
	if !r.role.Leading {
		clear(s.offers)
		s.evidence = 0
		return
	}
	move := r.bestMove()
	switch {
	case move.To == 0 || move.Reason == MovePriority:
		s.evidence = max(s.evidence-1, 0)
	case move.Reason == MoveConnectivity && r.isolated():
		s.evidence = min(s.evidence+isolatedWeight, evidenceNeeded)
	case move.Reason != MoveDisk || diskMeasured: // an idle disk gives no new evidence
		s.evidence = min(s.evidence+1, evidenceNeeded)
	}
	due := s.evidence == evidenceNeeded
	if move.Reason == MovePriority {
		due = r.now >= s.byPriority.until && r.sending == nil
	}
	if due && r.role.Serving && !r.changing {
		r.moveLeadership(move)
	}
}

// bestMove returns the transfer that the current measurements call for. Its To is 0 if there is none.
func (r *Replica) bestMove() Move {
	self := candidate{r.cfg.ID, offer{r.cfg.Priority, uint64(r.candidacy.reaches), r.candidacy.fanOut}, r.reports.Own()}
	if self.reaches == 0 { // being unfit, for example because of an alarm, is no reason to hand over
		self.reaches = uint64(1 + r.followersHeard())
	}
	unloaded := candidate{latencyEstimate: r.reports.Unloaded()}
	pinned := r.succession.pinnedTerm == r.role.Term && r.now < r.succession.pinnedUntil
	candidates := r.candidates()
	for _, c := range candidates {
		slow := slices.ContainsFunc(append(candidates, self), func(other candidate) bool {
			return other.reaches >= c.reaches && c.slowerThan(other, excusedIf(c.priority > other.priority, preferredFollowerDistance)) != ""
		})
		// Skip a candidate that is slow, reaches fewer voters, or lacks this leader's route to a watch fan-out. Without such a
		// route, nobody would publish its events.
		if slow || c.reaches < self.reaches || (self.fanOut && !c.fanOut && !r.isolated()) {
			continue
		}
		asFast := c.slowerThan(self, preferredFollowerDistance) == ""
		if c.reaches > self.reaches && (r.isolated() || asFast) {
			return Move{c.id, MoveConnectivity, fmt.Sprintf("this node reaches %d of %d voters, and the new leader %d", self.reaches, len(r.voters), c.reaches)}
		}
		excused := max(excusedIf(pinned, r.succession.pinnedDistance), excusedIf(self.priority > c.priority, preferredLeaderDistance))
		if reason := unloaded.slowerThan(c, excused); reason != "" {
			return Move{c.id, reason, fmt.Sprintf("this node has %s, and the new leader %s", self.timings(), c.timings())}
		}
		if c.priority > self.priority && !pinned && asFast {
			return Move{c.id, MovePriority, fmt.Sprintf("the new leader has leader priority %d", c.priority)}
		}
	}
	return Move{}
}

// isolated reports whether this node reaches no majority of the voters, so that the clients of most voters cannot reach it.
func (r *Replica) isolated() bool {
	return r.candidacy.reaches > 0 && r.candidacy.reaches <= len(r.voters)/2
}

func excusedIf(preferred bool, distance int64) int64 {
	if preferred {
		return distance
	}
	return 0
}

func (c candidate) timings() string {
	text := func(nanos int64) string {
		if nanos == 0 {
			return "unknown"
		}
		return fmt.Sprintf("%.1f ms", float64(nanos)/float64(millisecond))
	}
	return fmt.Sprintf("sync time %s and round trip %s", text(c.Sync), text(c.RoundTrip))
}

// candidates returns the followers that can take over at once, the best first.
func (r *Replica) candidates() (all []candidate) {
	r.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		offer, offered := r.succession.offers[id]
		caughtUp := pr.State == tracker.StateReplicate && pr.Match >= r.commitMark.older
		if offered && caughtUp && !pr.IsLearner && r.heardWithin(id, r.electionTimeout()) {
			all = append(all, candidate{id, offer, r.reports.Of(id)})
		}
	})
	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.reaches, a.reaches), cmp.Compare(b.priority, a.priority), cmp.Compare(a.Sync+a.RoundTrip, b.Sync+b.RoundTrip))
	})
	return all
}

// moveLeadership begins a transfer of the leadership, and starts a pause (see holdDown) so that the leadership does not flap. The
// pauses grow with repeated transfers. So a node with a higher priority that keeps failing is tried less and less often, and a
// node that is slow only while it leads offers to lead less and less often.
func (r *Replica) moveLeadership(move Move) {
	hold := &r.candidacy.resigned
	if move.Reason == MovePriority {
		hold = &r.succession.byPriority
	}
	hold.begin(r.now, r.cfg.Tuning.PriorityWait)
	r.succession.evidence /= 2 // so a failed transfer for health is repeated only after a pause
	r.effects.Move = &move
	r.transfer(move.To, false)
}
