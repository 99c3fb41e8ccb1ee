package fanout

import (
	"strings"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// When a replica does what. A request for the grant that has no answer after
// askAgainAfter is repeated, and the answers to both count.
const (
	// RenewEvery is how often the grant is asked for.
	RenewEvery = 150 * millisecond
	// GrantPatience is how long an answer to a request for the grant may take.
	GrantPatience = 15_000 * millisecond
	askAgainAfter = 250 * millisecond
	// silence is how long a standby hears no progress before it asks for the
	// grant: while it does, another holds it.
	silence = BeatEvery + 100*millisecond
	// restAfter is how long a holder goes on without anybody who listens or asks.
	restAfter = 3000 * millisecond
)

// Replica is one life of a replica of the fan-out: whether it may publish, and
// what. It belongs to one goroutine.
//
// It begins by asking for the grant, to know where to follow the feed from: the
// end of the store, if it is granted, or what another holder's progress tells.
// Then Begin, and after every input Settle and what Publish gives. It ends when
// the process does, or with Rests, for a rest between two lives.
type Replica struct {
	// Interest is as in Publisher. Set it before Begin. Other replicas must get the
	// progress in another way than by subscribing to it, as they are no interest.
	Interest func(subject string) bool

	limits    Limits
	grant     *Grant
	publisher *Publisher // nil until Begin
	// compacted is what requests are answered by. It becomes announced, the compacted revision of
	// the store, once the replica has published up to there: until then, watchers are behind it
	// only because the replica is.
	compacted, announced int64

	heeded bool // an event had a subscriber since Rests last looked

	distance distance
	latency  latency

	askedAt Instant // when the newest request for the grant was sent
	asking  bool    // that request has no answer yet
	heard   Instant // when progress of another holder came last; 0: never
	term    uint64  // of the leader that answered last
	routes  uint64  // at the last beat
	wanted  Instant // when somebody asked or listened last, or it began to publish
	// activeUntil is set by Lifecycle.Tick: before then, the replica may not know all watchers.
	activeUntil Instant
}

// NewReplica makes a replica whose name is unique per life.
func NewReplica(name string, l Limits) *Replica {
	return &Replica{limits: l, grant: NewGrant(name)}
}

// Ask gives the request for the grant to send now, and how long its answer may
// take; nil while a recent one is under way. A standby that hears of another holder asks only
// every probeEvery, to measure its distance.
func (r *Replica) Ask(now Instant) (request *kvpb.GrantRequest, patience Instant) {
	if r.asking && now < r.askedAt+askAgainAfter && !r.HandingOver() {
		return nil, 0
	}
	_, held := r.grant.Held(now)
	standsBy := !held && r.heard > 0 && now < r.heard+silence && !r.HandingOver()
	if (standsBy && now < r.askedAt+probeEvery) || (r.publisher != nil && r.Rests(now)) {
		return nil, 0
	}
	r.asking, r.askedAt = true, now
	request = r.withDistance(r.withPosition(r.grant.Request(now)), now)
	request.ForMillis = int64(r.latency.period() / millisecond)
	return request, GrantPatience
}

// withPosition tells the leader how far the replica has published. The nodes keep the history after
// that position, and a successor resumes there.
func (r *Replica) withPosition(request *kvpb.GrantRequest) *kvpb.GrantRequest {
	if r.publisher != nil {
		request.Published = position.Wire(r.publisher.View().Through())
	}
	return request
}

// Answered takes the answer to the request that was sent at a time, nil for
// none, whether it timed out or failed. again: another leader answers, so that
// the one that the feed was last asked of may be gone: ask anew.
func (r *Replica) Answered(sent Instant, answer *kvpb.GrantResponse, _ bool) (again bool) {
	r.asking = r.asking && sent < r.askedAt
	if answer == nil {
		return false
	}
	r.grant.Answer(sent, answer)
	if answer.GetResume() != nil && r.publisher != nil {
		r.publisher.Skip(position.Clamped(answer.GetResume()))
	}
	term := answer.GetEpoch().GetTerm()
	again = r.term != term
	r.term = term
	return again
}

// Begin follows the feed from a position on.
func (r *Replica) Begin(start api.Position) {
	r.publisher = NewPublisher(r.limits, start)
	r.publisher.Interest = func(subject string) bool {
		subscribed := r.Interest == nil || r.Interest(subject)
		if subscribed && strings.HasPrefix(subject, api.SubjectWatch) {
			r.heeded = true
		}
		return subscribed
	}
}

// Begun tells that Begin was called.
func (r *Replica) Begun() bool { return r.publisher != nil }

// Compacted takes up to where the store is compacted, which the feed's first page may tell
// only after a while.
func (r *Replica) Compacted(revision int64) { r.announced = max(r.announced, revision) }

// Page takes the next page of the feed. Call it only while Room.
func (r *Replica) Page(p *kvpb.FeedResponse) {
	r.Compacted(p.Compacted)
	r.publisher.Add(p.Events, position.Clamped(p.Through))
}

// Restart takes that what followed in the feed is compacted, and that it goes
// on from a position. Watchers learn it from what their questions are answered.
func (r *Replica) Restart(start api.Position) { r.publisher.Reset(start) }

// Room tells that the feed's next page may be taken.
func (r *Replica) Room() bool { return r.publisher.Room() }

// Progress takes a progress message of the bus, also its own.
func (r *Replica) Progress(through api.Position, now Instant) {
	if _, holding := r.publisher.Holding(); !holding {
		r.heard = now
	}
	r.publisher.Skip(through)
}

// Released takes that the holder gave the grant up.
func (r *Replica) Released() { r.heard = 0 }

// Beat is due every BeatEvery, with the routes as for Publisher.Over. again: they
// are others than at the last beat. What the feed was asked may be lost with one:
// ask anew.
func (r *Replica) Beat(routes uint64) (again bool) {
	r.publisher.Beat()
	again = r.routes != routes
	r.routes = routes
	return again
}

// Wanted takes that a client asked something.
func (r *Replica) Wanted(now Instant) { r.wanted = now }

// Rests tells that nobody needs this replica: there is no watcher, and the holder
// has not been asked anything, nor published what anybody got, for restAfter; a
// standby does not hear of a holder any more, other than during a handover. Then Release it and rest, from
// Snapshot's Through on, until a client asks, an event has a subscriber (Before)
// or there is a watcher (Watched). It is false while the replica may not know all watchers.
func (r *Replica) Rests(now Instant) bool {
	_, holding := r.publisher.Holding()
	if r.heeded {
		r.heeded, r.wanted = false, now
	}
	switch {
	case Watched(r.Interest):
		r.wanted = now
		return false
	case now < r.activeUntil:
		return false
	case holding:
		return now >= r.wanted+restAfter
	}
	return r.heard > 0 && now >= r.heard+silence && !r.HandingOver()
}

// Watched tells that there are watchers: all of them listen to the progress.
func Watched(interest func(subject string) bool) bool {
	return interest == nil || interest(api.SubjectProgress)
}

// Before is where to follow from so that an event comes first. What is before it
// had no subscriber.
func Before(e *kvpb.Event) api.Position {
	if e.Sub > 0 {
		return api.Position{Revision: e.Kv.ModRevision, Sub: e.Sub - 1}
	}
	return position.End(e.Kv.ModRevision - 1)
}

// Settle makes the role follow the grant. changed tells that it did; then
// requests are taken while it holds the grant, and only then.
func (r *Replica) Settle(now Instant) (holding, changed bool) {
	epoch, held := r.grant.Held(now)
	in, was := r.publisher.Holding()
	switch {
	case held && (!was || in != epoch):
		r.publisher.Take(epoch)
		r.wanted = now
		return true, true
	case !held && was:
		r.publisher.Lose()
		return false, true
	}
	return was, false
}

// Waiting tells that Publish may have something.
func (r *Replica) Waiting() bool { return r.publisher.Batch() != nil }

// Publish gives what to publish now, in this order on the one connection that
// answers go to, if the grant holds at this moment: Over it, then call Done.
func (r *Replica) Publish(now Instant) []Message {
	in, _ := r.publisher.Holding()
	if epoch, held := r.grant.Held(now); !held || epoch != in {
		return nil // Settle does what follows
	}
	return r.publisher.Batch()
}

// Over gives what Publish gave, as it is to be sent over the routes that there
// are right now. See Publisher.Over.
func (r *Replica) Over(routes func() uint64) []Message {
	r.publisher.Over(routes)
	return r.publisher.Batch()
}

// Done tells that what Publish gave was published. Only then Snapshot may be
// shown to those who answer requests.
func (r *Replica) Done() { r.publisher.Done() }

// Release gives the grant up for good. held: the leader is to be told by the
// request.
func (r *Replica) Release(now Instant) (request *kvpb.GrantRequest, held bool) {
	_, held = r.grant.Held(now)
	return r.withPosition(r.grant.Release(now)), held
}

// Snapshot is what requests are answered from now.
func (r *Replica) Snapshot() *Snapshot {
	if r.publisher.View().Through().Revision >= r.announced-1 {
		r.compacted = r.announced
	}
	return fanout.SnapshotOf(r.publisher, r.grant.epoch, r.grant.until-grantMargin, r.compacted)
}
