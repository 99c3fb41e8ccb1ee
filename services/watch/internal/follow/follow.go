// Package follow reads the committed events from the leader, or from any node while the leader is silent, and keeps the newest in memory.
package follow

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/internal/protocol/feedstream"
	"github.com/kvorum/kvorum/internal/protocol/largepage"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/feed"
)

// quorumFor is how long requests are answered after a node last had a leader.
const quorumFor = 4 * time.Second

// Options are the settings of a Reader.
type Options struct {
	Name   string // of the fan-out
	Nodes  *Nodes
	Limits fanout.Limits
	Log    *slog.Logger
	// Observe is called with each page, before a snapshot has its events.
	Observe func(*kvpb.FeedResponse)
}

// Reader follows the store. Any goroutine may use it.
type Reader struct {
	Options
	feed    *feed.Follower
	stream  feedstream.Receiver
	limit   AdaptiveTimeout
	hurried wait.Signal
	// catchingUp has an element while a request finds out what a pause has delayed.
	catchingUp chan struct{}

	mu                 sync.Mutex
	log                *fanout.Log
	snapshot           *fanout.Snapshot
	changed            chan struct{} // closed when snapshot is replaced
	wantedAt, leaderAt time.Time
	subscribersAt      time.Time
	paused             bool // the snapshot may be out of date because of a pause
}

// Start waits until a node answers, and returns a reader of the events from then on.
func Start(ctx context.Context, o Options) (*Reader, error) {
	f := &Reader{Options: o, hurried: wait.NewSignal(), catchingUp: make(chan struct{}, 1), changed: make(chan struct{})}
	f.stream.Conn, f.subscribersAt = o.Nodes.Conn, time.Now() // until the nodes have polled
	f.feed = feed.NewFollower(f.named(streaming{f}), feed.Internal, api.Position{}, o.Log)
	if _, err := o.Nodes.Subscribe(delivery.SubjectElected, func(*nats.Msg) { f.SawLeader(); f.PollAgain() }); err != nil {
		return nil, fmt.Errorf("subscribe to %s: %w", delivery.SubjectElected, err)
	}
	return f, f.restart(ctx)
}

// named returns a connection for whose polls the nodes keep compacted history.
func (f *Reader) named(nc feed.Conn) feed.Conn { return feed.Named(nc, "the fan-out "+f.Name) }

// restart begins a new log at the end of the store.
func (f *Reader) restart(ctx context.Context) error {
	var page *kvpb.FeedResponse
	err := wait.Retry(ctx, time.Duration(fanout.RetryAfter), func() (err error) {
		page, err = f.peek(ctx)
		return err
	})
	if err != nil {
		return err
	}
	f.startAfter(page)
	f.Log.Info("following the store", "after", position.End(page.Revision))
	return nil
}

// startAfter begins a new log at the revision of the node that has sent a page.
func (f *Reader) startAfter(page *kvpb.FeedResponse) {
	start := position.End(page.Revision)
	f.feed.Restart(start)
	f.update(page, func() { f.log = fanout.NewLog(f.Limits, start) })
}

// peek returns a page without events, for the store's revisions.
func (f *Reader) peek(ctx context.Context) (*kvpb.FeedResponse, error) {
	request := &kvpb.FeedRequest{After: position.Wire(position.Future)}
	page, err := f.Ask(ctx, feed.SubjectLeader, request)
	if err != nil {
		return f.Ask(ctx, feed.SubjectAny, request)
	}
	f.SawLeader()
	return page, nil
}

// Ask sends one request for events to the nodes.
func (f *Reader) Ask(ctx context.Context, subject string, request *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	ctx, done := f.limit.Apply(ctx, Timeout)
	defer done()
	return feed.Ask(ctx, f.Nodes, subject, request)
}

// update changes the log because of a page, and replaces the snapshot.
func (f *Reader) update(page *kvpb.FeedResponse, change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Observe(page)
	change()
	f.log.Compacted(page.Compacted)
	close(f.changed)
	f.snapshot, f.changed = f.log.Snapshot(), make(chan struct{})
}

// Run follows the store until ctx ends or the store is replaced.
func (f *Reader) Run(ctx context.Context) error {
	defer f.stream.Close()
	for {
		var last *kvpb.FeedResponse
		err := f.feed.Follow(ctx, func(page *kvpb.FeedResponse) error {
			last = page
			return f.take(ctx, page)
		})
		if errors.Is(err, errPause) {
			if largepage.Withheld(last) {
				f.skipTo(last)
			}
			f.pause(ctx)
			continue
		}
		if api.KindOf(err) != api.KindCompacted || errors.Is(err, feed.ErrReplaced) {
			return err
		}
		f.Log.Warn("events were compacted before the fan-out read them; watchers will be notified", "error", err)
		if err := f.restart(ctx); err != nil {
			return err
		}
	}
}

func (f *Reader) take(ctx context.Context, page *kvpb.FeedResponse) error {
	caughtUp := len(page.Events) > 0 && !position.End(page.Revision).After(position.From(page.Through))
	pause := caughtUp || largepage.Withheld(page) && f.unwatched()
	f.update(page, func() {
		f.log.Add(page)
		pause = pause && time.Since(f.wantedAt) > wantedFor
		f.paused = f.paused || pause
	})
	if pause {
		return errPause
	}
	return ctx.Err()
}

// PollAgain abandons the poll in progress, after a change of leader or routes.
func (f *Reader) PollAgain() {
	f.stream.Reset()
	f.feed.Again()
}

// Hurry says that somebody waits for events.
func (f *Reader) Hurry() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wantedAt = time.Now()
	f.hurried.Notify()
}

// SawLeader says that a node has a leader.
func (f *Reader) SawLeader() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leaderAt = time.Now()
}

// Latest returns the newest snapshot, and a channel that is closed when there is a newer one.
func (f *Reader) Latest() (*fanout.Snapshot, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.snapshot, f.changed
}

// Snapshot returns the snapshot that answers a request. It first waits for the events that a pause has delayed.
func (f *Reader) Snapshot(ctx context.Context) (*fanout.Snapshot, error) {
	f.Hurry()
	if f.wasPaused() {
		if err := f.catchUp(ctx); err != nil {
			return nil, err
		}
	}
	s, _ := f.Latest()
	return s, nil
}

// Check returns an error while the fan-out cannot know whether its snapshots are current.
func (f *Reader) Check() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.leaderAt) > quorumFor {
		return api.Errorf(api.KindUnavailable, "the fan-out reaches no node that has a leader: try again")
	}
	return nil
}

// streaming is the connection of the feed. While somebody waits for events, the leader answers one poll with several pages.
type streaming struct{ *Reader }

// RequestMsgWithContext implements feed.Conn.
func (s streaming) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	s.mu.Lock()
	wanted := time.Since(s.wantedAt) <= wantedFor
	s.mu.Unlock()
	if wanted && m.Subject == feed.SubjectLeader {
		return s.Nodes.Checked(s.stream.Poll(ctx, m))
	}
	s.stream.Close()
	if !wanted && s.unwatched() { // on a narrow link, large pages would take the bandwidth that Raft needs
		return s.Nodes.With(largepage.Header).RequestMsgWithContext(ctx, m)
	}
	return s.Nodes.RequestMsgWithContext(ctx, m)
}
