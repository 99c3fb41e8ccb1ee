package grant

import (
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// HoldDown is how long, in nanoseconds, a fan-out replica measures its round-trip time to a leader before it reports that
	// time. It is also the shortest time between two handovers of the grant.
	HoldDown = 10 * Period
	// For a handover of the grant, a replica's round-trip time must be shorter than that of the grant's holder by at least
	// nearerMicros. The difference must also be at least 1/nearerPart of the replica's own time, because long round trips vary
	// more.
	nearerPart   = 8
	nearerMicros = 500
)

// handover moves the grant to a replica that is nearer to the leader than the holder is, because every
// event travels from the leader to the holder before it is published.
//
// The leader refuses the holder's next renewal. The holder stops publishing, and confirms that in its next
// request. The successor then gets the grant, and continues after the holder's last event. If the holder
// does not confirm, its grant expires. If the successor does not ask, any replica may have the grant.
//
// Each replica reports its shortest round-trip time in the leader's term. That value rises only after all round trips have been
// much longer for HoldDown. So the grant does not move back and forth with the load.
type handover struct {
	// holderMicros is the holder's round trip, or 0 if it has reported none.
	holderMicros int64
	// holderRoutes is the number of nodes to which the grant's holder has NATS routes. A replica with routes to fewer nodes would
	// leave some watchers without events, however near to the leader it is.
	holderRoutes uint32
	// successor is the replica that gets the grant next, or "" if no handover is in progress. The grant is
	// reserved for it until reservedUntil.
	successor     string
	reservedUntil int64
	// notBefore is the earliest start of the next handover.
	notBefore int64
}

// advanceHandover starts or continues a handover, based on a replica's request for the grant.
func (l *Leader) advanceHandover(r *kvpb.GrantRequest, now int64) {
	h := &l.handover
	var micros int64
	if r.GetRoundTripTerm() == l.term {
		micros = r.GetRoundTripMicros()
	}
	switch {
	case r.GetReplica() == l.holder:
		h.holderMicros, h.holderRoutes = micros, r.GetRoutedNodes()
		if h.successor != "" && r.GetYielded().GetTerm() == l.term && r.GetYielded().GetN() == l.n {
			l.until = 0
		}
	case h.successor != "" || now < h.notBefore:
	case micros > 0 && micros+max(nearerMicros, micros/nearerPart) < h.holderMicros && r.GetRoutedNodes() >= h.holderRoutes:
		h.successor, h.reservedUntil, h.notBefore = r.GetReplica(), max(l.until, now+Period)+periodOf(r), now+HoldDown
	}
}
