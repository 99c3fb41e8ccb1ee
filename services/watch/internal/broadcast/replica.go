// Package broadcast is how a fan-out works while the cluster has a node of 0.6.0 or earlier, which cannot take a stream. Nothing else
// needs it.
//
// The leader grants one replica the right to publish, half a second at a time. That replica broadcasts each event over the routes, and
// alone answers requests, on the same connection. The others follow a tenth of a second behind, and take over when its grant ends.
// Nobody confirms a broadcast, so only watchers that follow the position rules are sure to get every event once.
package broadcast

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/feedstream"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/feed"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
	"github.com/kvorum/kvorum/services/watch/internal/history"
)

// Options are the components that Run calls.
type Options struct {
	Name    string
	Limits  fanout.Limits
	Bus     *natsbus.ClientBus
	Conn    *nats.Conn // in the clients' account, and that of History
	Nodes   *follow.Nodes
	History *history.Server
	Log     *slog.Logger
	// RoutedNodes returns the number of members to which there is a route.
	RoutedNodes func() uint32
	// Observe is called with each page of the feed, and Begun once there is a snapshot.
	Observe func(*kvpb.FeedResponse)
	Begun   func(state func() (published api.Position, holding bool))
	Events  *atomic.Int64 // counts those that were published
}

// replica belongs to one goroutine, except for what requests use: current, publishing and holding.
type replica struct {
	Options
	now                    func() fanout.Instant
	storeLimit, startLimit follow.AdaptiveTimeout

	current atomic.Pointer[fanout.Snapshot]
	// publishing is held from the first message of a batch until current shows that batch.
	publishing sync.RWMutex
	holding    atomic.Bool

	progress chan *nats.Msg
	released chan *nats.Msg // another gave up the grant

	rules   fanout.Lifecycle
	feed    *feed.Follower
	stream  feedstream.Receiver
	pages   chan page
	answers chan grantAnswer
	granted wait.Signal // holds one when holding has become true
}

const (
	// pagesMax bounds the pages of the feed that wait to be added.
	pagesMax = 2
	// progressMax bounds the waiting progress messages of another holder; those
	// beyond are dropped, the next one says it all.
	progressMax = 16

	// standbyPause is how long a standby waits between two pages with events.
	standbyPause = 100 * time.Millisecond
	// startTimeout is how long the nodes may take at first to say where a holder begins.
	startTimeout = 450 * time.Millisecond
	// stopWithin bounds each step of stopping.
	stopWithin = 500 * time.Millisecond
)

const (
	// subjectReleased tells the other replicas, in the internal account, that the
	// holder gave up the grant.
	subjectReleased = "feed.released"
	// subjectStandby has the progress for the other replicas, who would be taken
	// for watchers where those listen.
	subjectStandby = api.SubjectProgress + ".standby"
)

// page is one of the feed's, or a new beginning after events were lost to
// compaction.
type page struct {
	*kvpb.FeedResponse
	restart *api.Position
}

// Run takes part in the broadcast until ctx ends or something fails, and then gives up the grant.
func Run(ctx context.Context, o Options) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	started := time.Now()
	r := &replica{
		Options: o, now: func() fanout.Instant { return fanout.Instant(time.Since(started)) },
		progress: make(chan *nats.Msg, progressMax), released: make(chan *nats.Msg, 1),
	}
	r.stream.Conn = o.Nodes.Conn
	if _, err := r.Conn.ChanSubscribe(subjectStandby, r.progress); err != nil {
		return fmt.Errorf("subscribe to %s: %w", subjectStandby, err)
	}
	if _, err := r.Nodes.ChanSubscribe(subjectReleased, r.released); err != nil {
		return fmt.Errorf("subscribe to %s: %w", subjectReleased, err)
	}
	// As long as progress has a subscriber, the rules never go idle.
	r.rules.Wake(r.Name+"."+rand.Text(), r.Limits, func(subject string) bool { return subject == api.SubjectProgress || r.Bus.Interest(subject) })
	defer r.stop()
	r.pages, r.answers, r.granted = make(chan page, pagesMax), make(chan grantAnswer, 1), wait.NewSignal()
	if err := r.begin(ctx); err != nil {
		return err
	}
	r.Log.Info("following the store", "after", r.rules.From())
	r.show()
	r.Begun(func() (api.Position, bool) { return r.current.Load().Through(), r.holding.Load() })
	defer r.stream.Close()
	r.feed = feed.NewFollower(streaming{r}, feed.Internal, r.rules.From(), r.Log)
	var following sync.WaitGroup
	following.Go(func() { r.follow(ctx) })
	defer following.Wait()
	defer end()
	return r.loop(ctx)
}

// loop receives, publishes and answers until something fails or ctx ends.
func (r *replica) loop(ctx context.Context) error {
	beat := time.NewTicker(time.Duration(fanout.BeatEvery))
	defer beat.Stop()
	renew := time.NewTimer(0)
	defer renew.Stop()
	ready := make(chan struct{})
	close(ready)
	for {
		r.settle()
		var pages chan page
		if r.rules.Room() {
			pages = r.pages
		}
		var work chan struct{}
		if r.rules.Waiting() {
			work = ready
		}
		select {
		case p := <-pages:
			r.add(p)
		case <-work:
			if err := r.publish(); err != nil {
				return err
			}
		case m := <-r.progress:
			r.skip(m)
		case a := <-r.answers:
			r.answered(a)
			r.show()
			if a.err != nil || r.rules.HandingOver() {
				renew.Reset(time.Duration(fanout.RetryAfter))
			}
		case <-renew.C:
			renew.Reset(time.Duration(fanout.RenewEvery))
			r.ask(ctx)
		case <-r.released:
			r.rules.Released()
			renew.Reset(0)
		case <-beat.C:
			if r.rules.Beat(r.Bus.RouteSet()) {
				r.pollAgain()
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// settle makes the role follow the grant, and what requests see follow both.
func (r *replica) settle() {
	holding, changed := r.rules.Settle(r.now())
	if !changed {
		return
	}
	r.show()
	s := r.current.Load()
	r.holding.Store(holding)
	if holding {
		r.granted.Notify()
		r.History.OpenAlone(r)
		r.Log.Info("publishing", "epoch", s.Epoch(), "after", s.Through())
	} else {
		r.History.Close()
		r.Log.Info("standing by", "epoch", s.Epoch(), "published", s.Through())
	}
}

func (r *replica) show() { r.current.Store(r.rules.Snapshot()) }

// Snapshot implements history.Source.
func (r *replica) Snapshot(context.Context) (*fanout.Snapshot, error) {
	r.publishing.RLock()
	defer r.publishing.RUnlock()
	return r.current.Load(), nil
}

// Check implements history.Source.
func (r *replica) Check(s *fanout.Snapshot) error {
	if !s.Speaks(r.current.Load(), r.now()) {
		return api.Errorf(api.KindUnavailable, "this fan-out replica is no longer publishing: try again")
	}
	return nil
}

func (r *replica) add(p page) {
	if p.restart != nil {
		r.rules.Restart(*p.restart)
	} else {
		r.rules.Page(p.FeedResponse)
	}
	r.show()
}

// publish sends one batch, if the grant still holds right now. Readers see it
// after it was written to the connection that their answers go to.
func (r *replica) publish() error {
	if r.rules.Publish(r.now()) == nil {
		return nil
	}
	r.publishing.Lock()
	defer r.publishing.Unlock()
	for _, m := range r.rules.Over(r.Bus.RouteSet) {
		if m.Subject == "" {
			continue
		}
		r.Nodes.Stamp(m.Header)
		m = fanout.WithinLimits(m, r.Bus.LeafLimitBelow)
		if err := r.Conn.PublishMsg(&nats.Msg{Subject: m.Subject, Header: nats.Header(m.Header), Data: m.Body}); err != nil {
			return fmt.Errorf("publish on %s: %w", m.Subject, err)
		}
		if m.Header[api.HeaderEvent] != nil {
			r.Events.Add(1)
		}
		if m.Subject == api.SubjectProgress {
			if err := r.Conn.PublishMsg(&nats.Msg{Subject: subjectStandby, Header: nats.Header(m.Header)}); err != nil {
				return fmt.Errorf("publish on %s: %w", subjectStandby, err)
			}
		}
	}
	r.rules.Done()
	r.show()
	return nil
}

// skip takes a progress message.
func (r *replica) skip(m *nats.Msg) {
	if s := r.current.Load(); s != nil && m.Header.Get(api.HeaderEpoch) == s.Epoch().String() {
		return // its own, which must not delay the renewal of a grant that has run out
	}
	through, err := api.ParsePosition(m.Header.Get(api.HeaderThrough))
	if err != nil {
		r.Log.Warn("a progress message without a position", "error", err)
		return
	}
	r.rules.Progress(through, r.now())
	r.show()
}
