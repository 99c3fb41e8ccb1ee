package fanout

import (
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/grant"
)

// refusedFor is how long a replica that has not begun to follow the feed waits for a progress message while its requests for the
// grant are refused. It is longer than the grant of a holder that has crashed.
const refusedFor = Instant(2 * grant.Period)

// pausedAfter is the time between two ticks from which the process counts as having been paused.
const pausedAfter = 4 * BeatEvery

// Lifecycle manages a replica that goes idle while nobody watches. A "life" is an active period, with a Replica of its own.
// Lifecycle decides at which position a life begins, when it ends, what wakes the replica, and when the requests that woke it may
// be answered. It belongs to one goroutine.
//
// After Wake, ask for the grant until Begun returns true. If the grant is given, send StartRequest, and pass the answer to Start.
// Otherwise Progress or Refused begins the life. Whenever a life or an idle period begins, follow the feed after the position
// From.
type Lifecycle struct {
	*Replica // the current life, or the last one while idle

	idle       bool
	from       api.Position
	resumes    bool         // no event with a subscriber was missed up to from
	newest     api.Position // the end of the store when this life began
	elsewhere  bool         // another replica was publishing, according to the last answer
	idleRoutes uint64       // the routes that were passed to the last Tick
	watchedAt  Instant      // the last tick, or 0 if it saw no watcher
	refusedAt  Instant      // when Refused first saw a holder's position in this life, or 0
}

// Action is what the caller of Tick must do.
type Action int

const (
	// Continue changes nothing.
	Continue Action = iota
	// AskAgain means that the request to the feed must be repeated, because it may have been lost with a route.
	AskAgain
	// GoIdle ends the life. The caller must release the grant, hold requests, and pass the events that have a subscriber to
	// IdlePage. A client's request ends the idle period too.
	GoIdle
	// WakeUp ends the idle period: call Wake.
	WakeUp
)

// Wake starts the first or next life, whose name must be unique.
func (l *Lifecycle) Wake(name string, limits Limits, interest func(subject string) bool) {
	next := NewReplica(name, limits)
	if l.Replica != nil {
		next.latency = l.latency
	}
	l.Replica, l.idle, l.refusedAt = next, false, 0
	l.Interest = interest
}

// Idle reports whether the replica is between two lives.
func (l *Lifecycle) Idle() bool { return l.idle }

// From is the position after which to follow the feed.
func (l *Lifecycle) From() api.Position { return l.from }

// Resumes reports whether a life begins after From, and not at the end of the store.
func (l *Lifecycle) Resumes() bool { return l.resumes }

// Ask wraps Replica.Ask. A replica that has not begun reports where it will resume, so that the nodes keep the history after that
// position. They assume that a holder without a position is up to date.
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

// Answered wraps Replica.Answered. A replica that has no position of its own resumes at the previous holder's position, if the
// leader knows it.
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
// replica's life.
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

// Refused is called after Answered with the same answer, and reports whether that answer begins this replica's life. Replicas on
// different machines usually have no route to each other, so a standby gets no progress messages. It then follows the store from
// the holder's position, which the leader reports with each refusal.
func (l *Lifecycle) Refused(sent Instant, answer *kvpb.GrantResponse) (begins bool) {
	if l.Begun() || answer.GetGranted() || answer.GetResume() == nil {
		return false
	}
	if l.refusedAt == 0 {
		l.refusedAt = sent
	}
	return sent-l.refusedAt >= refusedFor && l.Progress(position.Clamped(answer.GetResume()), sent)
}

// StartRequest returns the request for the events with a subscriber since the replica went idle. If it returns nil, ask for the
// newest revision instead.
func (l *Lifecycle) StartRequest() *kvpb.FeedRequest {
	if !l.resumes {
		return nil
	}
	return &kvpb.FeedRequest{After: position.Wire(l.from)}
}

// Start handles the answer to StartRequest. The life begins before the first event that has a subscriber, or else where the
// answer ends. If again is set, call StartRequest again.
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

// Tick must be called every BeatEvery. routes is as for Replica.Beat, or 0 if there are no routes.
//
// A replica learns of watchers through its NATS routes. It must not go idle while it has no routes, or until new routes have
// delivered their subscriptions: it would skip events, which a compaction could remove before the watchers get them. The same
// applies after a pause of the process, when its routes may be closing and their subscriptions disappear first.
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

// IdlePage handles a page of the events that have a subscriber, or the error that ends that feed. It reports whether the replica
// must wake. Never ask for what follows a page with events: after an empty answer, the leader would no longer return those events
// for StartRequest.
func (l *Lifecycle) IdlePage(page *kvpb.FeedResponse, err error) (wake bool) {
	if err != nil || len(page.Events) > 0 {
		l.resumes = api.KindOf(err) != api.KindCompacted
		return true
	}
	l.from = position.Clamped(page.Through)
	return false
}

// Ready is called after Settle, and reports whether the requests that woke the replica can stop waiting. They can if the snapshot
// shown has everything that was committed before them, or if another replica answers them, in which case elsewhere is set. A
// grant that has merely expired does not mean that there is another holder.
func (l *Lifecycle) Ready(shown *Snapshot) (ready, elsewhere bool) {
	if _, holding := l.publisher.Holding(); holding {
		return !l.newest.After(shown.Through()), false
	}
	return l.elsewhere, l.elsewhere
}
