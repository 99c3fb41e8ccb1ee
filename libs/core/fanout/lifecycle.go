package fanout

import (
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/grant"
)

// refusedFor is how long a starting replica whose requests for the grant are refused waits for a progress message from the
// grant's holder. After that it follows the feed of events without one. The time is longer than the grant of a holder that has
// crashed.
const refusedFor = Instant(2 * grant.Period)

// pausedAfter is the interval between two calls of Lifecycle.Tick from which on the process counts as having been paused.
const pausedAfter = 4 * BeatEvery

// Lifecycle manages a fan-out replica that goes idle while nobody watches. Each active period, called a "life", has a Replica of
// its own. Lifecycle decides at which position a life begins, when the life ends, what wakes the replica, and when the requests
// that woke the replica may be answered. A Lifecycle belongs to one goroutine.
//
// After Wake, ask for the grant until Begun returns true. If the grant is given, send StartRequest, and pass the answer to Start.
// If it is refused, a call of Progress or Refused begins the active period instead. Whenever an active or an idle period begins,
// follow the feed of events after the position that From returns.
type Lifecycle struct {
	*Replica // the Replica of the current active period, or of the last one while idle

	idle       bool
	from       api.Position
	resumes    bool         // no event that has a subscriber was missed up to the position from
	newest     api.Position // the store's newest position when this active period began
	elsewhere  bool         // another replica was publishing, according to the last answer
	idleRoutes uint64       // the argument routes of the last call of Tick
	watchedAt  Instant      // the time of the last Tick, or 0 if that Tick saw no watcher
	refusedAt  Instant      // when Refused first saw the position of the grant's holder in this active period, or 0
}

// Action is what the caller of Tick must do.
type Action int

const (
	// Continue changes nothing.
	Continue Action = iota
	// AskAgain means that the request to the feed must be repeated, because it may have been lost when a NATS route closed.
	AskAgain
	// GoIdle ends the replica's active period. The caller must release the grant, hold back requests, and pass the events that
	// have a subscriber to IdlePage. The idle period ends with WakeUp, and also with a client's request.
	GoIdle
	// WakeUp ends the idle period: call Wake.
	WakeUp
)

// Wake starts the replica's first or next active period, whose name must be unique.
func (l *Lifecycle) Wake(name string, limits Limits, interest func(subject string) bool) {
	next := NewReplica(name, limits)
	if l.Replica != nil {
		next.latency = l.latency
	}
	l.Replica, l.idle, l.refusedAt = next, false, 0
	l.Interest = interest
}

// Idle reports whether the replica is between two active periods.
func (l *Lifecycle) Idle() bool { return l.idle }

// From is the position after which to follow the feed.
func (l *Lifecycle) From() api.Position { return l.from }

// Resumes reports whether the active period begins after the position From, rather than at the store's newest revision.
func (l *Lifecycle) Resumes() bool { return l.resumes }

// Ask wraps Replica.Ask. Until the replica has begun to follow the feed, the request reports the position at which it will
// resume, so that the nodes keep the history after that position. The nodes assume that a grant's holder that reports no position
// is up to date.
func (l *Lifecycle) Ask(now Instant) (request *kvpb.GrantRequest, patience Instant) {
	request, patience = l.Replica.Ask(now)
	return l.withResume(request), patience
}

// Release wraps Replica.Release, and reports the position as Ask does.
func (l *Lifecycle) Release(now Instant) (request *kvpb.GrantRequest, held bool) {
	request, held = l.Replica.Release(now)
	return l.withResume(request), held
}

func (l *Lifecycle) withResume(request *kvpb.GrantRequest) *kvpb.GrantRequest {
	if request != nil && l.resumes && !l.Begun() {
		request.Published = position.Wire(l.from)
	}
	return request
}

// Answered wraps Replica.Answered. A replica that gets the grant and has no position of its own resumes at the position of the
// grant's previous holder, if the leader knows that position.
func (l *Lifecycle) Answered(sent Instant, answer *kvpb.GrantResponse, late bool) (again bool) {
	if answer != nil {
		l.elsewhere = !answer.Granted
	}
	if answer.GetGranted() && answer.GetResume() != nil && !l.resumes && !l.Begun() {
		l.resumes, l.from = true, position.Clamped(answer.GetResume())
	}
	return l.Replica.Answered(sent, answer, late)
}

// Progress handles a progress message from another replica that holds the grant. It reports whether that message begins this
// replica's active period.
func (l *Lifecycle) Progress(through api.Position, now Instant) (begins bool) {
	switch {
	case l.idle:
	case l.Begun():
		l.Replica.Progress(through, now)
	default:
		l.elsewhere, l.from = true, through
		l.Begin(through)
		return true
	}
	return false
}

// Refused is called after Answered with the same answer, and reports whether that answer begins this replica's active period.
//
// Replicas on different machines usually have no NATS route to each other, so a standby gets no progress messages from the
// grant's holder. The standby then follows the store from the holder's position, which the leader reports with each refusal of
// the grant.
func (l *Lifecycle) Refused(sent Instant, answer *kvpb.GrantResponse) (begins bool) {
	if l.Begun() || answer.GetGranted() || answer.GetResume() == nil {
		return false
	}
	if l.refusedAt == 0 {
		l.refusedAt = sent
	}
	return sent-l.refusedAt >= refusedFor && l.Progress(position.Clamped(answer.GetResume()), sent)
}

// StartRequest returns the feed request for the events that have a subscriber and have happened since the replica went idle. If
// it returns nil, ask for the newest revision instead.
func (l *Lifecycle) StartRequest() *kvpb.FeedRequest {
	if !l.resumes {
		return nil
	}
	return &kvpb.FeedRequest{After: position.Wire(l.from)}
}

// Start handles the answer to StartRequest. The replica's active period begins before the first event that has a subscriber, or
// else where the answer ends. If the result again is set, call StartRequest again.
func (l *Lifecycle) Start(page *kvpb.FeedResponse, err error) (again bool) {
	if err != nil {
		again = l.resumes && api.KindOf(err) == api.KindCompacted
		l.resumes = l.resumes && !again
		return again
	}
	l.newest = position.End(page.Revision)
	switch {
	case !l.resumes:
		l.from = l.newest
	case len(page.Events) > 0:
		l.from = Before(page.Events[0])
	default: // a page of the stored history can end early, before an event that has a subscriber
		l.from = position.Clamped(page.Through)
		if l.from.After(l.newest) {
			l.from = l.newest
		}
	}
	l.Compacted(page.Compacted)
	l.Begin(l.from)
	return false
}

// Tick must be called every BeatEvery. routes is a number that changes whenever the NATS routes do, as for Replica.Beat, or 0 if
// there are no routes.
//
// A replica learns of watchers through its NATS routes. It must not go idle while it has no routes, or before new routes have
// delivered their subscriptions. Otherwise it would skip events, which a compaction could remove before the watchers get them. It
// must not go idle just after a pause of the process either, because its routes may then be closing, and their subscriptions
// disappear first.
func (l *Lifecycle) Tick(now Instant, routes uint64) Action {
	changed := routes != l.idleRoutes
	l.idleRoutes = routes
	paused := l.watchedAt > 0 && now >= l.watchedAt+pausedAfter
	if changed || routes == 0 || paused {
		l.activeUntil = now + restAfter
	}
	watched := Watched(l.Interest)
	l.watchedAt = 0
	if watched {
		l.watchedAt = now
	}
	switch {
	case l.idle && watched:
		return WakeUp
	case l.idle && changed:
		return AskAgain
	case l.idle || !l.Begun():
	case l.Rests(now):
		l.idle, l.resumes, l.from = true, true, l.Snapshot().Through()
		return GoIdle
	case l.Beat(routes):
		return AskAgain
	}
	return Continue
}

// IdlePage handles a page of the feed that an idle replica follows, which has only events with a subscriber, or the error that
// ends that feed. It reports whether the replica must wake.
//
// After a page with events, do not ask for the next page. Once the leader has answered that request with an empty page, it would
// no longer return the earlier events for StartRequest.
func (l *Lifecycle) IdlePage(page *kvpb.FeedResponse, err error) (wake bool) {
	if err != nil || len(page.Events) > 0 {
		l.resumes = api.KindOf(err) != api.KindCompacted
		return true
	}
	l.from = position.Clamped(page.Through)
	return false
}

// Ready is called after Settle, and reports whether the requests that woke the replica can stop waiting. They can stop if the
// snapshot shown has everything that was committed before them. They can also stop if another replica holds the grant and answers
// them; elsewhere is then set. A grant that has merely expired does not mean that another replica holds it.
func (l *Lifecycle) Ready(shown *Snapshot) (ready, elsewhere bool) {
	if _, holding := l.publisher.Holding(); holding {
		return !l.newest.After(shown.Through()), false
	}
	return l.elsewhere, l.elsewhere
}
