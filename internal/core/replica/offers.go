package replica

// A follower that is able to take over the leadership says so with an offer in its heartbeat responses (see piggyback). The
// leader chooses its successor among the followers with an offer (see succession.go).

// candidacy is the state from which a follower computes its offer to take over the leadership.
type candidacy struct {
	// reaches is the number of voters that this node reaches, itself included. It is 0 while the node is not fit to lead.
	reaches int
	// fanOut is whether this node has a NATS route to a watch fan-out.
	fanOut bool
	// Since steadySince, the node has been fit to lead and has responded to heartbeats without a break.
	// respondedAt is the time of the newest response.
	steadySince, respondedAt int64
	// resigned suppresses this node's offers to lead for a while after it has transferred the leadership to a healthier node.
	resigned holdDown
}

type offer struct {
	priority, reaches uint64
	fanOut            bool
}

// commitMark is the commit index at the end of each of the last two heartbeat periods. Under load, no follower is ever at the
// current commit index, so a node counts as caught up if it has reached the older mark.
type commitMark struct{ older, newer uint64 }

// SetFitness reports how many voters this node reaches, itself included. Pass 0 if the node should not lead, for example because
// it is stopping or has no disk space. A node's leader priority counts only after the node has been fit to lead for
// Tuning.PriorityWait.
func (r *Replica) SetFitness(reaches int) {
	if r.candidacy.reaches == 0 {
		r.candidacy.steadySince = r.now
	}
	r.candidacy.reaches = reaches
}

// SetFanOutRoute reports whether this node has a NATS route to a watch fan-out. A leader with such a route does not transfer the
// leadership to a node without one, because nobody would publish that node's events. The exceptions are a leader that is isolated
// or whose disk has stalled, and calls of HandOver and HandOverTo.
func (r *Replica) SetFanOutRoute(routed bool) { r.candidacy.fanOut = routed }

// Pin marks this leader as chosen by an operator. For a while, it then does not transfer the leadership to a node with a higher
// leader priority.
func (r *Replica) Pin() { r.pin(r.role.Term) }

func (r *Replica) pin(term uint64) {
	r.succession.pinnedTerm, r.succession.pinnedDistance = term, r.reports.distance
	r.succession.pinnedUntil = r.now + holdDownFactor*r.cfg.Tuning.PriorityWait
}

// nextOffer returns this node's offer to take over the leadership, for the heartbeat response that it is about to send. The offer
// is zero if the node should not lead.
func (r *Replica) nextOffer() offer {
	c := &r.candidacy
	if r.now-c.respondedAt > r.electionTimeout() {
		c.steadySince = r.now // this node was paused, was partitioned, or was the leader
	}
	c.respondedAt = r.now
	if c.reaches == 0 || r.cfg.Replaced || r.applied.index < r.commitMark.older || r.now < c.resigned.until {
		return offer{}
	}
	o := offer{reaches: uint64(c.reaches), fanOut: c.fanOut}
	if r.now-c.steadySince >= r.cfg.Tuning.PriorityWait {
		o.priority = r.cfg.Priority
	}
	return o
}
