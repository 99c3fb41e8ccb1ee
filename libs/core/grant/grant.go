// Package grant is the leader's side of choosing which fan-out replica
// publishes: one at a time, as long as it renews the grant in time and no other
// replica is nearer to the leader.
//
// Grants only keep duplicates rare. Watchers do not rely on them: their
// guarantees follow from positions and epochs. A grant is therefore kept in the
// leader's memory only. A new leader waits for Period, in which a grant of its predecessor
// expires, unless the replica that asks shows that it holds that grant. A longer grant
// ends when the new leader refuses to renew it.
//
// Time is an argument, in nanoseconds of a monotonic clock.
//
// Deprecated: no program uses it. Each node chooses a fan-out itself.
package grant

import (
	"cmp"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Period is how long a grant lasts from the moment it was asked for, in
// nanoseconds. Both sides count from a time that is on the safe side: the
// holder from when it sent the request, the leader from when it answered.
const Period = int64(500_000_000)

// periodMax bounds the longer period that a replica asks for if its renewals are slow.
const periodMax = 60 * Period

// periodOf returns the length of the grant that answers a request.
func periodOf(r *kvpb.GrantRequest) int64 {
	const millisecond = 1_000_000
	return min(max(r.GetForMillis(), Period/millisecond), periodMax/millisecond) * millisecond
}

// Leader gives grants during one node's leadership. The zero Leader gives none.
type Leader struct {
	term   uint64
	since  int64 // when the term was taken up here
	n      uint64
	holder string
	until  int64
	// published is how far the holder has published, as of its newest request. It is nil if it has not said.
	published *kvpb.Position

	handover handover
}

// Lead begins a term at a time. Calling it again with the same term does nothing.
func (l *Leader) Lead(term uint64, now int64) {
	if l.term != term {
		*l = Leader{term: term, since: now}
	}
}

// Answer answers a request. Do so only after a quorum round that began when it
// had come in, and only while this node serves as the leader.
func (l *Leader) Answer(r *kvpb.GrantRequest, now int64) *kvpb.GrantResponse {
	answer := &kvpb.GrantResponse{ForMillis: periodOf(r) / 1_000_000}
	if r.GetReplica() == l.holder {
		l.published = r.GetPublished()
	}
	if r.Release {
		l.Release(r.Replica)
		return answer
	}
	l.advanceHandover(r, now)
	// A standby may have no route to the holder, and then learns only here what it need not publish.
	holder, published := l.holder, l.published
	epoch, granted := l.Ask(r.Replica, api.Epoch{Term: r.Held.GetTerm(), N: r.Held.GetN()}, now)
	if granted {
		l.until = max(l.until, now+periodOf(r))
	}
	answer.Granted, answer.Holder = granted, cmp.Or(l.handover.successor, l.Holder(now))
	if r.GetReplica() != holder && (!granted || r.GetPublished() != nil) {
		answer.Resume = published
	}
	answer.Epoch = &kvpb.Epoch{Term: epoch.Term, N: epoch.N}
	return answer
}

// Ask answers a replica that wants to publish, or to go on. held is the grant
// that it still holds, the zero Epoch for none; a replica only names one that
// has not run out by its own clock.
func (l *Leader) Ask(replica string, held api.Epoch, now int64) (epoch api.Epoch, granted bool) {
	switch {
	case l.term == 0:
		return api.Epoch{}, false
	case replica == l.holder && l.handover.successor == "":
		// It keeps its epoch even if it is late: nobody else has had the grant, and a
		// new epoch would make every watcher ask.
	case l.holder != "" && now <= l.until:
		return l.epoch(), false
	case l.holder == "" && held.Term == 0 && now-l.since < Period:
		return l.epoch(), false // a predecessor's grant may still run
	case l.handover.successor != "" && l.handover.successor != replica && now <= l.handover.reservedUntil:
		return l.epoch(), false
	default:
		l.n++
		l.holder, l.published, l.handover = replica, nil, handover{notBefore: l.handover.notBefore}
	}
	l.until = max(l.until, now+Period) // the holder may not learn that its grant has become shorter
	return l.epoch(), true
}

// Release ends the holder's grant now.
func (l *Leader) Release(replica string) {
	if l.holder == replica {
		l.until = 0
	}
}

// Holder is who holds the grant, "" for nobody.
func (l *Leader) Holder(now int64) string {
	if now > l.until {
		return ""
	}
	return l.holder
}

func (l *Leader) epoch() api.Epoch { return api.Epoch{Term: l.term, N: l.n} }
