package follow

// The nodes keep compacted history only for a follower that keeps polling. A backup that waits for its
// destination reads no events, so it polls in the background, just to say which history it needs.

import (
	"context"
	"crypto/rand"
	"math"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/feed"
)

const (
	// holdEvery is the interval of those polls. A poll takes effect even if its answer takes longer.
	holdEvery = 2 * time.Second
	// farFuture is a revision that no compaction reaches.
	farFuture = math.MaxInt64 / 2
)

// newFollower returns a connection whose polls have a new name.
func newFollower(c feed.Conn, prefix string) feed.Conn { return feed.Named(c, prefix+rand.Text()) }

// hold tells the nodes that a follower needs the history after a revision, and reports whether that is gone.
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
		hold(ctx, follower, farFuture) // or a defragmentation would wait until the nodes forget the follower
	}
}

// need is the revision after which a continuous backup lacks the events, and when it last polled for them.
type need struct {
	revision int64
	polledAt time.Time
}

// holdFrom is hold for the recorder's own follower. holdWhileBlocked repeats it.
func (r *recorder) holdFrom(ctx context.Context, revision int64) (compacted bool) {
	r.needs.Store(&need{revision, time.Now()})
	return hold(ctx, r.feed, revision)
}

// holdWhileBlocked polls unless the feed does. It runs in its own goroutine.
func (r *recorder) holdWhileBlocked(ctx context.Context) {
	n := r.needs.Load()
	if n != nil && time.Since(n.polledAt) >= holdEvery {
		hold(ctx, r.feed, n.revision)
	}
}
