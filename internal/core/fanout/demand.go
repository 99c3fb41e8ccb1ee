package fanout

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

const (
	// Pause is how long a fan-out waits after a page of the feed while nobody waits for events. A few large pages cost the leader
	// less than many small ones.
	Pause = 500 * millisecond
	// SkipRevisions is how many new revisions must have accumulated during a Pause for a fan-out without watchers to skip them
	// instead of reading them.
	SkipRevisions = 100
	// WatchedFor is how long a watcher is assumed to exist after it was last seen, since it may be reconnecting.
	WatchedFor = 600_000 * millisecond
	// wantedFor is how long a call of Demand.Hurry keeps the fan-out from pausing between pages of the feed.
	wantedFor = 3000 * millisecond
	// quorumFor is how long the fan-out keeps answering requests after a node last reported a leader.
	quorumFor = 4000 * millisecond
)

// Demand decides how closely a fan-out follows the store. While nobody waits for its events, the fan-out pauses after each page
// of the feed. While the store has no watchers at all, it also skips large amounts of events instead of reading them.
//
// Skipping loses no event, because the nodes' streams and clients' requests fetch earlier events from the nodes. Skipping is
// still avoided while watchers exist. After a compaction, only a Log without gaps can confirm that an idle watch has missed
// nothing.
type Demand struct {
	watchedFor    Instant
	skipRevisions int64

	wantedUntil, watchedUntil Instant
	quorumUntil               Instant // the time quorumFor after a node last reported a leader
}

// NewDemand returns the Demand of a fan-out that has not heard from any node yet. Outside the simulator, pass WatchedFor and
// SkipRevisions.
func NewDemand(watchedFor Instant, skipRevisions int64, now Instant) *Demand {
	return &Demand{watchedFor: watchedFor, skipRevisions: skipRevisions, watchedUntil: now + wantedFor}
}

// Hurry records that somebody waits for events from this fan-out.
func (d *Demand) Hurry(now Instant) { d.wantedUntil = now + wantedFor }

// SawWatchers records that the store has a watcher or subscriber, whichever fan-out serves it.
func (d *Demand) SawWatchers(now Instant) { d.watchedUntil = now + d.watchedFor }

// SawLeader records that a node has reported a leader.
func (d *Demand) SawLeader(now Instant) { d.quorumUntil = now + quorumFor }

// HasLeader reports whether a node has had a leader lately. Otherwise the fan-out cannot know that it is current.
func (d *Demand) HasLeader(now Instant) bool { return now < d.quorumUntil }

// Wanted reports whether somebody waits for events.
func (d *Demand) Wanted(now Instant) bool { return now < d.wantedUntil }

// Unwatched reports whether the store has had no watchers for long enough that events may be skipped. Only the time up to the
// last report of a leader counts, because the fan-out does not learn of watchers while the nodes are silent.
func (d *Demand) Unwatched(now Instant) bool {
	return !d.Wanted(now) && d.quorumUntil-quorumFor > d.watchedUntil
}

// PausesAfter reports whether the fan-out pauses after a page of the feed. If it pauses, and the node has left out the page's
// events because they are large, the caller must skip those events.
func (d *Demand) PausesAfter(page *kvpb.FeedResponse, now Instant) bool {
	if withheld(page) {
		return d.Unwatched(now)
	}
	caughtUp := len(page.Events) > 0 && !endsEarly(page)
	return caughtUp && !d.Wanted(now)
}

// Skips reports whether the fan-out discards its Log, which ends at the position through, and begins a new Log at the revision of
// page. page is the leader's answer at the end of a Pause.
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
