package member

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/lease"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/replica"
	"github.com/kvorum/kvorum/internal/core/roster"
)

const (
	millisecond = int64(1_000_000)

	// Of the keys that have run out, a lease counting as expiryOfLease of them, at
	// least expiriesMin and at most expiriesMax may be under way: their end was proposed
	// and is not decided. What clients write waits behind them. So there are more where
	// that takes less than expiryQuick, and fewer where it takes more than expirySlow.
	// expireBytesMax bounds the keys of one such command.
	expiriesMin    = 1024
	expiriesMax    = 16 * expiriesMin
	expiryQuick    = 15 * millisecond
	expirySlow     = 40 * millisecond
	expiryOfLease  = 16
	expireBytesMax = 128 << 10
	// keyTimersMax is how many timers of keys change in one step. A large delete ends a million.
	keyTimersMax = 8192
)

// Leases knows what time is left to leases and to keys with a time to live of
// their own, and proposes the end of what has run out.
type Leases struct {
	// Space, if not nil, says whether there is space for an expiry. One that does not fit is tried again later.
	Space interface{ Fits(*command.Command) bool }

	clock   *lease.Clock
	now     int64
	serving bool
	// outstanding is the weight of what Due gave out and no proposal has decided.
	outstanding int
	// portion is how much may be: from expiriesMin to expiriesMax.
	portion int
	// quorumLatency is what any entry takes to commit, however small the portion is.
	quorumLatency int64
	// nextTick keeps a tick from being repeated while it is under way.
	nextTick    int64
	uncompacted uncompacted
	// backlog has the applied timers of keys that later steps set, in order. A timer that is set late
	// expires late, and the expiry of one that has ended does nothing.
	backlog *timerBacklog
}

// timerBacklog is behind a pointer so that Leases stays comparable.
type timerBacklog struct{ timers [][]mvcc.Timer }

func newLeases(clock *lease.Clock) *Leases {
	return &Leases{backlog: new(timerBacklog), clock: clock, portion: expiriesMin}
}

func setTimer(c *lease.Clock, t mvcc.Timer) {
	id := lease.ID{Lease: t.Lease, Key: string(t.Key)}
	if t.Gone {
		c.Cancel(id)
		for _, key := range t.AlsoGone {
			c.Cancel(lease.ID{Key: key})
		}
		return
	}
	c.Set(lease.Timer{ID: id, TTLMillis: t.TTLMillis, Generation: t.Generation, Since: t.Since})
}

// onRole begins and ends the time of this node's leadership.
func (l *Leases) onRole(role replica.Role) {
	if l.serving = role.Serving; l.serving {
		l.clock.Lead(role.Term, l.now)
	} else {
		l.clock.Follow()
	}
}

// advance comes first in a step, and applied after it: what is set now begins now.
func (l *Leases) advance(now int64) {
	l.now = now
	l.clock.Advance(now)
	for left := keyTimersMax; left > 0 && len(l.backlog.timers) > 0; {
		timers := l.backlog.timers[0]
		if timers[0].Lease == 0 {
			setTimer(l.clock, timers[0])
		}
		left -= 1 + len(timers[0].AlsoGone)
		if l.backlog.timers[0] = timers[1:]; len(timers) == 1 {
			l.backlog.timers[0], l.backlog.timers = nil, l.backlog.timers[1:]
		}
	}
}

func (l *Leases) applied(a Applied) {
	if a.Clock != nil {
		// A node that has received a state does not lead.
		a.Clock.SetTiming(l.clock.Timing())
		l.clock, l.backlog.timers = a.Clock, nil
	}
	l.clock.Recorded(a.elapsed)
	l.uncompacted.applied(&a)
	count := len(a.Timers)
	for _, t := range a.Timers {
		count += len(t.AlsoGone)
	}
	later := len(l.backlog.timers) > 0 || count > keyTimersMax
	for _, t := range a.Timers {
		if t.Lease != 0 || !later {
			setTimer(l.clock, t)
		}
	}
	if later && len(a.Timers) > 0 {
		l.backlog.timers = append(l.backlog.timers, a.Timers)
	}
	for _, t := range a.renewed {
		l.clock.RenewalRecorded(t.Lease, t.Since)
	}
	if len(a.ended) > 0 {
		l.pace(l.now - a.ended[0].since - l.quorumLatency)
	}
	for _, x := range a.ended {
		l.decided(x)
	}
}

// pace sets the portion by what the last one took to be decided, beyond what any entry takes.
func (l *Leases) pace(took int64) {
	switch {
	case took < expiryQuick:
		l.portion = min(2*l.portion, expiriesMax)
	case took > expirySlow:
		l.portion = max(l.portion/2, expiriesMin)
	}
}

// wake is when the next step is due, at the latest when the replica wants one.
func (l *Leases) wake(replica int64) int64 {
	if len(l.backlog.timers) > 0 {
		return min(replica, l.now+millisecond)
	}
	if next := l.clock.Next(); next != 0 && l.outstanding < l.portion {
		return min(replica, next)
	}
	return replica
}

// Renew gives a lease its full time to live again, as lease.Clock.Renew. What it
// tells may be answered only after a quorum round: see Member.Renew.
func (l *Leases) Renew(id, now int64) (ttlMillis int64, err error) { return l.clock.Renew(id, now) }

// Left is as lease.Clock.Left.
func (l *Leases) Left(id int64) (ttlMillis, leftMillis int64, ok bool) { return l.clock.Left(id) }

// KeyLeft is as lease.Clock.KeyLeft.
func (l *Leases) KeyLeft(key string) (leftMillis, generation int64) { return l.clock.KeyLeft(key) }

// ByExpiry is as lease.Clock.ByExpiry.
func (l *Leases) ByExpiry(ids []int64) []int64 { return l.clock.ByExpiry(ids) }

// SetTiming is lease.Clock.SetTiming. It outlasts a snapshot.
func (l *Leases) SetTiming(t lease.Timing) { l.clock.SetTiming(t) }

// Len is the number of timers.
func (l *Leases) Len() int { return l.clock.Len() }

// expire ends a step: it proposes the end of what has run out.
func (l *Leases) expire(r *replica.Replica, deadline int64, version uint32) {
	if !l.serving {
		return
	}
	for _, x := range expiries(l.due()) {
		if l.Space != nil && !l.Space.Fits(x.command) {
			l.decided(x)
			continue
		}
		if version >= roster.Version5 {
			for i, k := range x.command.GetExpire().GetKeys() {
				k.TtlMillis = l.clock.KeyTTL(x.of[i].Key)
			}
		}
		x.since = l.now
		data, err := proto.Marshal(x.command)
		if err != nil {
			panic("member: encode an expiry: " + err.Error()) // it has no text fields
		}
		r.Propose(replica.Proposal{Command: data, Deadline: deadline, Tag: x})
	}
}
