// Package follow reads the committed events from the leader, or from any node while the leader is silent, and keeps the newest in
// memory.
//
// A [Reader] performs the I/O for a fanout.Log. The goroutine in [Reader.Run] sends long polls to the nodes' feed and appends
// each page to the log. After each page it stores an immutable snapshot, which the streams of package publish and the requests of
// package history read. The Reader's mutex guards the log, the snapshot, and the state of two sets of rules:
//
//   - fanout.Demand decides when the Reader pauses or skips events because nobody needs them (pause.go).
//   - fanout.Freshness decides when the log must be compared with the store before it is used (compare.go).
//
// A log never has a gap. If the next events are compacted or skipped, the Reader begins a new log at the store's current
// revision, and earlier events must be requested from the nodes.
//
// A Reader follows only one store. [Nodes] checks the cluster UID of every reply, and stops this replica of the fan-out if the
// UID changes. If the store has gone back to an earlier revision, the replica stops too, with a [ReplacedError].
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
	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/internal/protocol/longpoll"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Options are the settings of a Reader.
type Options struct {
	Name     string // of the fan-out
	Nodes    *Nodes
	Delegate *nats.Conn // see natsbus.ClientBus.Delegate
	Limits   fanout.Limits
	Log      *slog.Logger
	// Discarded is the Revision of the ReplacedError that has ended the previous Reader, or 0.
	Discarded int64
	// Observe is called with each page of events, before any snapshot includes those events.
	Observe func(*kvpb.FeedResponse)
}

// Reader follows the store. Any goroutine may use it.
type Reader struct {
	Options
	feed    *feed.Follower
	stream  longpoll.StreamReceiver
	limit   AdaptiveTimeout
	hurried wait.Signal
	started time.Time // the time that corresponds to fanout.Instant 0
	// comparing is a semaphore that allows one comparison of the log with the store at a time.
	comparing chan struct{}

	mu        sync.Mutex
	log       *fanout.Log
	snapshot  *fanout.Snapshot
	changed   chan struct{} // closed when snapshot is replaced
	demand    *fanout.Demand
	freshness fanout.Freshness
}

// Start waits until a node answers, and returns a reader of the events from then on.
func Start(ctx context.Context, o Options) (*Reader, error) {
	f := &Reader{
		Options: o, hurried: wait.NewSignal(), started: time.Now(), comparing: make(chan struct{}, 1), changed: make(chan struct{}),
		demand: fanout.NewDemand(fanout.WatchedFor, fanout.SkipRevisions, 0),
	}
	f.stream.Conn = o.Nodes.Conn
	f.feed = feed.NewFollower(f.named(streaming{f}), feed.Internal, api.Position{}, o.Log)
	if _, err := o.Nodes.Subscribe(delivery.SubjectElected, func(*nats.Msg) { f.PollAgain() }); err != nil {
		return nil, fmt.Errorf("subscribe to %s: %w", delivery.SubjectElected, err)
	}
	return f, f.restart(ctx)
}

func (f *Reader) now() fanout.Instant { return fanout.Instant(time.Since(f.started)) }

// tell calls a method of f.demand that records an event, with f.mu held and with the current time. The method holds does the same
// for a query of f.demand.
func (f *Reader) tell(event func(*fanout.Demand, fanout.Instant)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	event(f.demand, f.now())
}

func (f *Reader) holds(condition func(*fanout.Demand, fanout.Instant) bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return condition(f.demand, f.now())
}

// named returns a connection whose polls carry the fan-out's name, so that the nodes keep the history that the fan-out needs
// across a compaction.
func (f *Reader) named(nc feed.Conn) feed.Conn { return feed.Named(nc, "the fan-out "+f.Name) }

// restart discards the in-memory event log, and begins a new one at the store's current revision.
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

// startAfter begins a new in-memory event log at the revision that the node which sent the page had applied.
func (f *Reader) startAfter(page *kvpb.FeedResponse) {
	start := position.End(page.Revision)
	f.feed.Restart(start)
	f.update(page, func() {
		f.log = fanout.NewLog(f.Limits, start)
		f.log.Discarded = f.Discarded
	})
}

// peek requests a page without events, to learn the store's current and compacted revisions.
func (f *Reader) peek(ctx context.Context) (*kvpb.FeedResponse, error) {
	request := &kvpb.FeedRequest{After: position.Wire(position.Future)}
	page, err := f.Ask(ctx, feed.SubjectLeader, request)
	if err != nil {
		return f.Ask(ctx, feed.SubjectAny, request)
	}
	f.tell((*fanout.Demand).SawLeader)
	return page, nil
}

// Ask sends one request for events to the nodes.
func (f *Reader) Ask(ctx context.Context, subject string, request *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	ctx, done := f.limit.Apply(ctx, Timeout)
	defer done()
	return feed.Ask(ctx, f.Nodes, subject, request)
}

// update reports a page to Observe, calls change with the mutex held, and replaces the snapshot.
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
		err := f.feed.Follow(ctx, f.take)
		if errors.Is(err, errPause) {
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

// PollAgain abandons the poll in progress, after a change of leader or routes.
func (f *Reader) PollAgain() {
	f.stream.Reset()
	f.feed.Again()
}

// Hurry records that a node or client is waiting for events. If the Reader has paused reading events, it resumes.
func (f *Reader) Hurry() {
	f.tell((*fanout.Demand).Hurry)
	f.hurried.Notify()
}

// SawWatchers records that the store has a watcher.
func (f *Reader) SawWatchers() { f.tell((*fanout.Demand).SawWatchers) }

// Latest returns the newest snapshot, and a channel that is closed when there is a newer one.
func (f *Reader) Latest() (*fanout.Snapshot, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.snapshot, f.changed
}

// Check returns an error while the fan-out cannot know whether its snapshots are current.
func (f *Reader) Check() error {
	if !f.holds((*fanout.Demand).HasLeader) {
		return api.Errorf(api.KindUnavailable, "the fan-out reaches no node that has a leader: try again")
	}
	return nil
}

// streaming is the connection on which the Reader polls the event feed. While a node or client is waiting for events, it asks the
// leader to answer one poll with several pages.
type streaming struct{ *Reader }

// RequestMsgWithContext implements feed.Conn.
func (s streaming) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	if m.Subject == feed.SubjectLeader && s.holds((*fanout.Demand).Wanted) {
		return s.Nodes.Checked(s.stream.Poll(ctx, m))
	}
	s.stream.Close()
	if s.holds((*fanout.Demand).Unwatched) { // on a narrow link, large pages would take the bandwidth that Raft needs
		return s.Nodes.With(longpoll.HeaderWithhold).RequestMsgWithContext(ctx, m)
	}
	return s.Nodes.RequestMsgWithContext(ctx, m)
}
