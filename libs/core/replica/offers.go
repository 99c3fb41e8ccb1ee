package replica

// A follower that is able to take over the leadership says so with an offer in its heartbeat responses (see piggyback). The
// leader chooses its successor among the followers with an offer (see succession.go).

// candidacy is the state from which a follower computes its offer.
type candidacy struct {
	// reaches is the number of voters that this node reaches, itself included. It is 0 while the node is not fit to lead.
	reaches int
	// fanOut is whether this node has a route to a fan-out.
	fanOut bool
	// Since steadySince, the node has been fit to lead and has responded to heartbeats without a break.
	// respondedAt is the time of the newest response.
	steadySince, respondedAt int64
	// resigned suppresses this node's offers for a while after it has handed over to a healthier node.
	resigned holdDown
}

type offer struct {
	priority, reaches uint64
	fanOut            bool
}

// commitMark is the commit index at the end of each of the last two heartbeat periods. Under load, no follower is ever at the
// current commit index, so a node counts as caught up if it has reached the older mark.
type commitMark struct{ older, newer uint64 }

// SetFitness reports how many voters this node reaches, itself included, or 0 if it should not lead: for
// example, because it is stopping or has no space. A node's priority counts only after it
// has been fit for Tuning.PriorityWait.
func (r *Replica) SetFitness(reaches int) {
	if r.candidacy.reaches == 0 {
		r.candidacy.steadySince = r.now
	}
	r.candidacy.reaches = reaches
}

// SetFanOutRoute reports whether this node has a NATS route to a watch fan-out. A leader with such a route does not hand over to
// a node without one, because nobody would publish that node's events. The exceptions are a leader that is isolated or whose disk
// has stalled, and calls of HandOver and HandOverTo.
func (r *Replica) SetFanOutRoute(routed bool) { r.candidacy.fanOut = routed }

// Pin keeps this leader from handing over by priority for a while, because an operator has chosen it.
func (r *Replica) Pin() { r.pin(r.role.Term) }

func (r *Replica) pin(term uint64) {
	r.succession.pinnedTerm, r.succession.pinnedDistance = term, r.reports.distance
	r.succession.pinnedUntil = r.now + holdDownFactor*r.cfg.Tuning.PriorityWait
}

// nextOffer returns what this node offers in the heartbeat response that it is about to send.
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
