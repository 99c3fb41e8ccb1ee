package continuous

// The nodes keep compacted history for a reader of the event feed only while that reader keeps polling. A backup reads no events
// while it waits for its storage. So it polls in the background, only to tell the nodes which history it needs. In this file,
// "follower" means such a reader, not a Raft follower.

import (
	"context"
	"crypto/rand"
	"math"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// holdEvery is the interval of the background polls that make the nodes keep history. A poll takes effect even if its answer
	// takes longer.
	holdEvery = 2 * time.Second
	// farFuture is a revision that no compaction reaches.
	farFuture = math.MaxInt64 / 2
)

// newFollower returns a connection whose polls for events carry a new, unique name, by which the nodes recognize this reader.
func newFollower(c feed.Conn, prefix string) feed.Conn { return feed.Named(c, prefix+rand.Text()) }

// hold tells the nodes that a reader of the event feed needs the history after a revision. It reports whether that history is
// already gone.
func hold(ctx context.Context, follower feed.Conn, revision int64) (compacted bool) {
	ctx, cancel := context.WithTimeout(ctx, holdEvery)
	defer cancel()
	_, err := feed.Ask(ctx, follower, api.SubjectFeed, &kvpb.FeedRequest{After: feed.Wire(feed.End(revision)), MaxBytes: 1, WaitMillis: 1})
	return api.KindOf(err) == api.KindCompacted
}

// repeat calls poll now and every holdEvery, in the background, until stop is called.
func repeat(ctx context.Context, poll func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		poll(ctx)
		for range wait.Every(ctx, holdEvery) {
			poll(ctx)
		}
	})
	return func() { cancel(); running.Wait() }
}

// HoldHistory has the nodes keep the store as of a revision, and the later events, until release is called.
func HoldHistory(ctx context.Context, c feed.Conn, revision int64) (release func()) {
	follower := newFollower(c, "backup ")
	stop := repeat(ctx, func(ctx context.Context) { hold(ctx, follower, revision) })
	return func() {
		stop()
		// Release the history now. Otherwise a defragmentation would wait until the nodes forget this reader of the feed.
		hold(ctx, follower, farFuture)
	}
}

// need has the revision after which a continuous backup still needs the events, and the time of its last poll for them.
type need struct {
	revision int64
	polledAt time.Time
}

// holdFrom tells the nodes that the recorder needs the history after a revision, and reports whether that history is already
// gone. It records the revision so that holdWhileBlocked can repeat the request.
func (r *recorder) holdFrom(ctx context.Context, revision int64) (compacted bool) {
	r.needs.Store(&need{revision, time.Now()})
	return hold(ctx, r.feed, revision)
}

// holdWhileBlocked tells the nodes again which history the recorder needs, unless the recorder has polled for events recently. It
// runs in its own goroutine.
func (r *recorder) holdWhileBlocked(ctx context.Context) {
	n := r.needs.Load()
	if n != nil && time.Since(n.polledAt) >= holdEvery {
		hold(ctx, r.feed, n.revision)
	}
}
