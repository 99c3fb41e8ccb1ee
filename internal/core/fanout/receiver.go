package fanout

import (
	"slices"

	"github.com/kvorum/kvorum/internal/core/mutant"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

const (
	// PollEvery is the usual interval at which a node polls the fan-outs. While the node's subscribers wait for a fan-out, the
	// interval starts at pollRetry.
	PollEvery = 1000 * millisecond
	pollRetry = 50 * millisecond
	// idlePollEvery is the interval of polls while there are neither subscribers nor writes. It must be below absentAfter and
	// quorumFor.
	idlePollEvery = 3000 * millisecond
	// allFor is how long a node asks for all events, even those without a subscriber, after the fan-out has wrongly omitted an
	// event that had a subscriber.
	allFor = 60_000 * millisecond
)

// Receiver is a node's side of the delivery of events. It holds the position up to which the node's subscribers have every event.
// That position moves past an event in only three cases: the event's message is delivered, the event is committed and has no
// subscriber, or all subscribers are disconnected.
//
// A Receiver is not safe for concurrent use. Call Poll at the time that Due returns. Any other method may change that time.
type Receiver struct {
	node       string
	unixMicros uint64 // the wall-clock time at Instant 0
	subscribed func(subject string) bool

	position, applied api.Position
	wanted            bool // the node may have subscribers
	fanOuts           selector

	stream, lastStream     uint64 // the ids of the current and of the newest stream; stream is 0 if none is open
	received, acknowledged int64
	batchAt                Instant // when the last batch arrived, or the subscribers began to wait
	allUntil               Instant
	polledAt               Instant
	urgent                 bool // the next poll is due at once
}

// NewReceiver returns the Receiver of a node that has applied the given revision, and has no clients yet. unixMicros is the
// wall-clock time at Instant 0. subscribed must say exactly whether a client or a NATS leaf node connection of the node
// subscribes to a subject.
func NewReceiver(node string, revision int64, unixMicros uint64, subscribed func(subject string) bool) *Receiver {
	at := position.End(revision)
	return &Receiver{node: node, unixMicros: unixMicros, subscribed: subscribed, position: at, applied: at, urgent: true}
}

// Position returns the position up to which the node's subscribers have every event.
func (r *Receiver) Position() api.Position { return r.position }

// Wanted reports whether the node needs a stream of events from a fan-out, because it may have subscribers.
func (r *Receiver) Wanted() bool { return r.wanted }

// FanOut returns the fan-out that must answer the requests of the node's clients, or "" if none is available.
func (r *Receiver) FanOut(now Instant) string { return r.fanOuts.available(now) }

// Applied records that the node has applied a revision. complete says that the argument events contains all events since the last
// call. While the node has no stream from a fan-out, its position follows the applied revision, but stops before the first
// revision with an event that has a subscriber.
func (r *Receiver) Applied(events []*kvpb.Event, revision int64, complete bool, now Instant) {
	follows := r.stream == 0 && complete && !r.applied.After(r.position)
	r.applied = position.End(revision)
	if follows {
		through := r.applied
		for _, e := range events {
			if position.Of(e).After(r.position) && r.subscribed(api.SubjectWatch+placeOf(e.Kv.Key).tokens) {
				through = position.End(e.Kv.ModRevision - 1)
				break
			}
		}
		r.position = later(r.position, through)
	}
	if r.applied.After(r.position) {
		r.Subscribed(now)
	}
}

// Subscribed records that the node has a subscriber of events, or of the tail and progress messages of heartbeats.
func (r *Receiver) Subscribed(now Instant) {
	if !r.wanted {
		r.wanted, r.urgent = true, true
		r.batchAt = now
	}
}

// Committed returns the latest position that is known to be committed.
func (r *Receiver) Committed() api.Position { return later(r.applied, r.fanOuts.committed) }

// Unsubscribed records that the node had no subscriber at a time when the given position was already committed. So no subscriber
// needs the events up to that position.
func (r *Receiver) Unsubscribed(committed api.Position) {
	r.Skip(committed)
	r.wanted = r.applied.After(r.position) // a later event may have a new subscriber
}

// Skip moves the position over events that the node need not deliver.
func (r *Receiver) Skip(through api.Position) {
	r.position = later(r.position, through)
	r.Reopen()
}

// Reopen abandons the current stream. The next stream's progress messages have a gap in their sequence numbers, which makes all
// watchers ask for history.
func (r *Receiver) Reopen() {
	r.urgent = r.urgent || r.stream != 0
	r.stream = 0
	r.received, r.acknowledged = 0, 0
}

// Offer records a fan-out's answer to a poll.
func (r *Receiver) Offer(o delivery.Offer, now Instant) {
	if r.fanOuts.offer(o, now) {
		r.Reopen()
		r.urgent = true
	}
}

// Batch checks a batch from the fan-out, and reports whether it is accepted. The caller must deliver the messages of an accepted
// batch before those of the next batch. If an accepted batch is Compacted, the caller must disconnect the subscribers instead.
func (r *Receiver) Batch(b *delivery.Batch, now Instant) bool {
	if b.Stream != r.stream || r.stream == 0 {
		return false
	}
	r.fanOuts.heard(b.Following)
	r.batchAt = now
	if (b.Offset != r.received || b.After != r.position) && !mutant.Is(mutant.BatchGapAccepted) {
		r.Reopen()
		return false
	}
	if slices.ContainsFunc(b.Omitted, r.subscribed) && !mutant.Is(mutant.OmittedUnchecked) {
		r.allUntil = now + allFor
		r.Reopen()
		return false
	}
	r.position, r.received = b.Through, b.Offset+b.Size
	r.urgent = r.urgent || r.received-r.acknowledged >= streamWindow/4
	if b.Compacted {
		r.Reopen()
	}
	return true
}

// Due returns the time of the next poll.
func (r *Receiver) Due() Instant {
	switch {
	case r.urgent:
		return r.polledAt
	case !r.wanted && r.fanOuts.settled(r.applied):
		return r.polledAt + idlePollEvery
	case !r.wanted:
		return r.polledAt + r.fanOuts.retry(r.polledAt)
	}
	retry := r.polledAt + max(pollRetry, (r.polledAt-r.batchAt)/8)
	if r.stream != 0 {
		retry = max(retry, r.batchAt+silence)
	}
	return min(r.polledAt+PollEvery, retry)
}

// Poll returns the poll to send now.
func (r *Receiver) Poll(now Instant, hasLeader, leads bool) delivery.Poll {
	if r.fanOuts.poll(r.applied, r.position, now) {
		r.Reopen()
	}
	if r.stream == 0 && r.wanted && r.fanOuts.chosen != nil {
		r.stream = max(r.lastStream+1, r.unixMicros+uint64(now/1000))
		r.lastStream, r.batchAt = r.stream, now
	}
	r.polledAt, r.urgent = now, false
	r.acknowledged = r.received
	p := delivery.Poll{Node: r.node, Sent: int64(now), HasLeader: hasLeader, After: r.position}
	if r.stream != 0 {
		p.FanOut, p.Stream = r.fanOuts.chosen.name, r.stream
		p.Received, p.All = r.received, now < r.allUntil
	}
	if leads {
		p.LeaderRoundTrips = r.fanOuts.roundTrips()
	}
	return p
}
