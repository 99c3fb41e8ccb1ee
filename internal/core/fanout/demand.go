package fanout

import (
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// Pause is how long a fan-out waits after a page while nobody waits for events. Few, large pages cost the leader less.
	Pause = 500 * millisecond
	// SkipRevisions is how many revisions during one Pause are too many to read for nobody.
	SkipRevisions = 100
	// WatchedFor is how long a watcher counts after it was last seen, since it may be reconnecting.
	WatchedFor = 600_000 * millisecond
	// wantedFor is how long there is no Pause after a call of Hurry.
	wantedFor = 3000 * millisecond
	// quorumFor is how long requests are answered after a node last had a leader.
	quorumFor = 4000 * millisecond
)

// Demand decides how closely a fan-out follows the store. While nobody waits for its events, it pauses after each page. While the
// store has no watchers at all, it skips what would be much to read. That loses no event, because streams and requests get earlier
// ones from the nodes. But after a compaction, only a log without gaps can confirm that a quiet watch has missed nothing.
type Demand struct {
	watchedFor    Instant
	skipRevisions int64

	wantedUntil, watchedUntil Instant
	quorumUntil               Instant // quorumFor after a node last had a leader
}

// NewDemand returns the demand on a fan-out that has yet to hear from the nodes. Outside the simulator, the arguments are
// WatchedFor and SkipRevisions.
func NewDemand(watchedFor Instant, skipRevisions int64, now Instant) *Demand {
	return &Demand{watchedFor: watchedFor, skipRevisions: skipRevisions, watchedUntil: now + wantedFor}
}

// Hurry takes that somebody waits for events from this fan-out.
func (d *Demand) Hurry(now Instant) { d.wantedUntil = now + wantedFor }

// SawWatchers takes that the store has a watcher or subscriber, whichever fan-out serves it.
func (d *Demand) SawWatchers(now Instant) { d.watchedUntil = now + d.watchedFor }

// SawLeader takes that a node has a leader.
func (d *Demand) SawLeader(now Instant) { d.quorumUntil = now + quorumFor }

// HasLeader reports whether a node has had a leader lately. Otherwise the fan-out cannot know that it is current.
func (d *Demand) HasLeader(now Instant) bool { return now < d.quorumUntil }

// Wanted reports whether somebody waits for events.
func (d *Demand) Wanted(now Instant) bool { return now < d.wantedUntil }

// Unwatched reports whether events may be skipped. A time in which the nodes were silent does not count as one without watchers.
func (d *Demand) Unwatched(now Instant) bool {
	return !d.Wanted(now) && d.quorumUntil-quorumFor > d.watchedUntil
}

// PausesAfter reports whether a Pause follows a page of the feed. If its events were withheld, the log must then skip them.
func (d *Demand) PausesAfter(page *kvpb.FeedResponse, now Instant) bool {
	if withheld(page) {
		return d.Unwatched(now)
	}
	caughtUp := len(page.Events) > 0 && !endsEarly(page)
	return caughtUp && !d.Wanted(now)
}

// Skips takes the leader's next page at the end of a Pause, and reports whether a new log begins at its revision.
func (d *Demand) Skips(through api.Position, page *kvpb.FeedResponse, now Instant) bool {
	busy := page.Revision >= through.Revision+d.skipRevisions
	return d.Unwatched(now) && (busy || withheld(page))
}

// endsEarly reports whether the node has revisions beyond a page.
func endsEarly(page *kvpb.FeedResponse) bool {
	return position.End(page.Revision).After(position.Clamped(page.Through))
}

// withheld reports whether the node has left out the next events, because they are large.
func withheld(page *kvpb.FeedResponse) bool { return len(page.Events) == 0 && endsEarly(page) }
