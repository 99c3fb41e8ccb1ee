package watch

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/feedstream"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/fanout"
	"github.com/kvorum/kvorum/libs/feed"
	"github.com/kvorum/kvorum/libs/monitor"
	"github.com/kvorum/kvorum/libs/natsbus"
)

// replica is a replica of the fan-out while its connections last: lives, with rests
// between them. One goroutine owns all of it but what requests use: current,
// holding, resting and wanted.
type replica struct {
	cfg   Config
	log   *slog.Logger
	now   func() fanout.Instant
	kv    *nats.Conn // the clients' account: events, requests and their answers
	inner nodes      // the internal account: the feed and the grant
	// interest tells whether anybody subscribes to a subject of the clients' account,
	// routes when the server's routes have changed.
	interest func(subject string) bool
	routes   func() uint64
	members  *memberNames
	// leafLimitBelow and replyLimit are LeafLimitBelow and LargeReplyLimit of natsbus.ClientBus.
	leafLimitBelow func(size int) int
	replyLimit     func(principal string, h nats.Header) int

	storeLimit, startLimit adaptiveTimeout

	requests *requests
	permits  *permits
	current  atomic.Pointer[fanout.Snapshot]
	// publishing is held from the first message of a batch until current shows that batch.
	publishing sync.RWMutex
	holding    atomic.Bool
	resting    atomic.Pointer[rest]
	wanted     wait.Signal // holds one when a client has asked
	// For operators: the store's revision as the feed told it last, what was published, and
	// who counts requests.
	committed, events atomic.Int64
	counted           *monitor.Requests

	progress chan *nats.Msg
	released chan *nats.Msg // another gave up the grant
	lost     chan error     // a connection broke

	rules fanout.Lifecycle
	// Of this life:
	feed    *feed.Follower
	stream  feedstream.Receiver
	pages   chan page
	answers chan grantAnswer
	granted wait.Signal // holds one when holding has become true
}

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

func runReplica(ctx context.Context, cfg Config, bus *natsbus.ClientBus, members *memberNames, m *metrics) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &replica{
		cfg: cfg, log: cfg.Logger, now: clock, interest: bus.Interest, routes: bus.RouteSet, members: members,
		leafLimitBelow: bus.LeafLimitBelow, replyLimit: bus.LargeReplyLimit,
		wanted:   wait.NewSignal(),
		progress: make(chan *nats.Msg, progressMax),
		released: make(chan *nats.Msg, 1),
		lost:     make(chan error, 3),
		counted:  m.requests,
	}
	m.replica.Store(r)
	if err := r.connect(bus); err != nil {
		return err
	}
	defer r.kv.Close()
	defer r.inner.Close()
	defer r.permits.nc.Close()
	r.requests = newRequests(ctx, cfg.Name, r)
	stop, err := r.requests.announce()
	if err != nil {
		return err
	}
	defer stop()
	if _, err := r.kv.ChanSubscribe(subjectStandby, r.progress); err != nil {
		return fmt.Errorf("subscribe to %s: %w", subjectStandby, err)
	}
	if _, err := r.inner.ChanSubscribe(subjectReleased, r.released); err != nil {
		return fmt.Errorf("subscribe to %s: %w", subjectReleased, err)
	}
	defer r.stop()
	for err == nil {
		if err = r.live(ctx); err == nil {
			err = r.rest(ctx)
		}
	}
	return err
}

// live follows and publishes until nobody needs it.
func (r *replica) live(ctx context.Context) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	r.rules.Wake(r.cfg.Name+"."+rand.Text(), fanout.Limits{WindowBytes: r.cfg.WindowBytes}, r.interest)
	r.pages, r.answers, r.granted = make(chan page, pagesMax), make(chan grantAnswer, 1), wait.NewSignal()
	if err := r.begin(ctx); err != nil {
		return err
	}
	r.log.Info("following the store", "after", r.rules.From())
	defer r.stream.Close()
	r.feed = feed.NewFollower(streaming{r}, feed.Internal, r.rules.From(), r.log)
	var following sync.WaitGroup
	following.Go(func() { r.follow(ctx) })
	defer following.Wait()
	defer end()
	return r.loop(ctx)
}

// connect opens the connections. One that breaks may have lost what was written
// to it, so the replica ends with it.
func (r *replica) connect(bus *natsbus.ClientBus) (err error) {
	if r.kv, err = bus.Service(); err != nil {
		return err
	}
	r.inner.fail = r.fail
	if r.inner.Conn, err = bus.Internal(); err != nil {
		r.kv.Close()
		return err
	}
	r.stream.Conn = r.inner.Conn
	delegate, err := bus.Delegate()
	if err != nil {
		r.kv.Close()
		r.inner.Close()
		return err
	}
	r.permits = newPermits(delegate)
	for _, nc := range []*nats.Conn{r.kv, r.inner.Conn, delegate} {
		nc.SetDisconnectErrHandler(func(_ *nats.Conn, err error) {
			select {
			case r.lost <- fmt.Errorf("a connection to the embedded server failed: %w", err):
			default:
			}
		})
	}
	return nil
}

// loop receives, publishes and answers until something fails or nobody needs it.
func (r *replica) loop(ctx context.Context) error {
	beat := time.NewTicker(time.Duration(fanout.BeatEvery))
	defer beat.Stop()
	renew := time.NewTimer(0)
	defer renew.Stop()
	ready := make(chan struct{})
	close(ready)
	for {
		r.settle()
		r.rouse()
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
		case <-r.wanted:
			r.rules.Wanted(r.now())
		case <-beat.C:
			if action := r.rules.Tick(r.now(), r.routes()); action == fanout.GoIdle {
				return nil
			} else if action == fanout.AskAgain {
				r.pollAgain()
			}
		case err := <-r.lost:
			return err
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
		r.requests.open()
		r.log.Info("publishing", "epoch", s.Epoch(), "after", s.Through())
	} else {
		r.requests.close()
		r.log.Info("standing by", "epoch", s.Epoch(), "published", s.Through())
	}
}

// told takes a page of the feed.
func (r *replica) told(p *kvpb.FeedResponse) {
	_ = r.inner.check(p.ClusterUid) // older nodes have it only here; a mismatch ends the replica
	r.permits.observe(p)
	r.committed.Store(p.GetRevision())
}

func (r *replica) show() { r.current.Store(r.rules.Snapshot()) }

// published returns a snapshot with every event that a client can have received.
func (r *replica) published() *fanout.Snapshot {
	r.publishing.RLock()
	defer r.publishing.RUnlock()
	return r.current.Load()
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
	for _, m := range r.rules.Over(r.routes) {
		if m.Subject == "" {
			continue
		}
		r.inner.stamp(m.Header)
		if err := r.kv.PublishMsg(r.withinLeafLimit(&nats.Msg{Subject: m.Subject, Header: nats.Header(m.Header), Data: m.Body})); err != nil {
			return fmt.Errorf("publish on %s: %w", m.Subject, err)
		}
		if m.Header[api.HeaderEvent] != nil {
			r.events.Add(1)
		}
		if m.Subject == api.SubjectProgress {
			if err := r.kv.PublishMsg(&nats.Msg{Subject: subjectStandby, Header: nats.Header(m.Header)}); err != nil {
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
		r.log.Warn("a progress message without a position", "error", err)
		return
	}
	r.rules.Progress(through, r.now())
	r.show()
}
