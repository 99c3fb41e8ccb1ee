package fanout

import (
	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/grant"
)

// probeEvery is how often a standby replica asks for the grant, the exclusive right to publish, while another replica holds it.
const probeEvery = 1000 * millisecond

// distance measures the network latency between a fan-out replica and the leader, which gives the grant (the exclusive right to
// publish) to the nearest replica. The measure is the shortest round-trip time of a request for the grant. That time includes the
// leader's quorum round, which takes equally long for all replicas.
type distance struct {
	term     uint64  // the term of the leader that was measured
	since    Instant // the time of the first measurement in that term
	shortest Instant
	// If slowSince is not 0, every round trip since that time was much longer than shortest. slowShortest is the shortest of
	// those slow round trips.
	slowSince, slowShortest Instant
}

// slowMargin is by how much a round trip must exceed twice the shortest round trip to count as slow.
const slowMargin = 5 * millisecond

// observe records a round trip. If all round trips have been much longer than shortest for grant.HoldDown, the link has become
// slow, and shortest is raised.
func (d *distance) observe(took, now Instant) {
	switch {
	case took <= 2*d.shortest+slowMargin:
		d.shortest, d.slowSince = min(d.shortest, took), 0
	case d.slowSince == 0: // the link may have been slow for only a part of this round trip
		d.slowSince, d.slowShortest = now, GrantPatience
	case now-d.slowSince < Instant(grant.HoldDown):
		d.slowShortest = min(d.slowShortest, took)
	default:
		d.shortest, d.slowSince = min(d.slowShortest, took), 0
	}
}

// Measured records the round trip of a request for the grant, given the times at which the request was sent and the answer
// arrived. answer is nil if there was none.
func (r *Replica) Measured(sent, arrived Instant, answer *kvpb.GrantResponse) {
	if answer == nil {
		return
	}
	r.latency.observe(arrived-sent, arrived)
	d, term := &r.distance, answer.GetEpoch().GetTerm()
	switch {
	case term > d.term:
		*d = distance{term: term, since: arrived, shortest: arrived - sent}
	case term == d.term:
		d.observe(arrived-sent, arrived)
	}
}

// withDistance adds the replica's shortest round-trip time to the leader to a request for the grant. It omits the time if the
// replica has only just started, if it lags behind the grant's holder, or if its link may have become slow. Such a replica
// therefore never takes the grant from a working holder.
func (r *Replica) withDistance(request *kvpb.GrantRequest, now Instant) *kvpb.GrantRequest {
	d, p := &r.distance, r.publisher
	if d.term != 0 && d.slowSince == 0 && now-d.since >= Instant(grant.HoldDown) && p != nil && !fanout.BehindHolder(p) {
		request.RoundTripTerm, request.RoundTripMicros = d.term, max(int64(d.shortest)/1000, 1)
	}
	return request
}

// HandingOver reports whether the grant, the exclusive right to publish, is moving from or to this replica. Nobody publishes
// until the move is done, so the replica should ask for the grant again after RetryAfter.
func (r *Replica) HandingOver() bool { return r.grant.yielded || r.grant.next }
