package broadcast

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/feed"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// grantAnswer is the outcome of one request for the grant.
type grantAnswer struct {
	sent, arrived fanout.Instant
	response      *kvpb.GrantResponse // nil: nobody answered
	err           error
}

// ask asks for the grant without waiting for the answer.
func (r *replica) ask(ctx context.Context) {
	sent := r.now()
	request, patience := r.rules.Ask(sent)
	if request == nil {
		return
	}
	request.RoutedNodes = r.RoutedNodes()
	go func() {
		limited, cancel := context.WithTimeout(ctx, time.Duration(patience))
		defer cancel()
		response, err := feed.AskGrant(limited, r.Nodes, request)
		if err != nil {
			response = nil
		}
		select {
		case r.answers <- grantAnswer{sent, r.now(), response, err}:
		case <-ctx.Done():
		}
	}()
}

// answered takes the outcome of ask.
func (r *replica) answered(a grantAnswer) {
	r.rules.Measured(a.sent, a.arrived, a.response)
	if r.rules.Answered(a.sent, a.response, errors.Is(a.err, context.DeadlineExceeded)) && r.feed != nil {
		r.pollAgain()
	}
}

// begin finds where to follow from: where the holder has published through, or,
// if this replica is granted publishing itself, the end of the store. After a
// restart, that is the first event since then that has a subscriber, if there is one.
func (r *replica) begin(ctx context.Context) error {
	waiting := false
	retry := time.NewTimer(0)
	defer retry.Stop()
	var progress chan *nats.Msg // after the first answer: what is left from before may be of a holder that is gone
	for {
		select {
		case <-retry.C:
			retry.Reset(time.Duration(fanout.RetryAfter))
			r.ask(ctx)
		case a := <-r.answers:
			if r.beginsWith(ctx, a) {
				return nil
			}
			if a.err != nil && !waiting {
				waiting = true
				r.Log.Info("waiting for a leader of the store", "error", a.err)
			}
			progress = r.progress
		case m := <-progress:
			if p, err := api.ParsePosition(m.Header.Get(api.HeaderThrough)); err == nil && r.rules.Progress(p, r.now()) {
				return nil
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// beginsWith takes an answer before the life has begun, and reports whether it has now.
func (r *replica) beginsWith(ctx context.Context, a grantAnswer) bool {
	r.answered(a)
	if !a.response.GetGranted() {
		return r.rules.Refused(a.sent, a.response)
	}
	if r.rules.Resumes() {
		awaitMembers(ctx, time.Duration(a.arrived-a.sent), func(ctx context.Context, subject string) (*kvpb.StatusResponse, error) {
			return follow.Status(ctx, r.Conn, subject)
		})
	}
	r.start(ctx)
	return r.rules.Begun()
}

// follow gives the feed's pages to the loop. Where events are compacted before
// they were received, it goes on from the end of the store.
func (r *replica) follow(ctx context.Context) {
	for {
		err := r.feed.Follow(ctx, func(p *kvpb.FeedResponse) error {
			r.Observe(p)
			if err := r.send(ctx, page{FeedResponse: p}); err != nil {
				return err
			}
			return r.pace(ctx, p)
		})
		if ctx.Err() != nil {
			return
		}
		if api.KindOf(err) != api.KindCompacted || errors.Is(err, feed.ErrReplaced) {
			r.Nodes.Fail(err)
			return
		}
		r.Log.Warn("events were compacted before the fan-out read them; watchers will be notified", "error", err)
		var after api.Position
		for {
			limited, cancel := r.storeLimit.Apply(ctx, follow.Timeout)
			after, err = feed.Newest(limited, r.Nodes, feed.Internal)
			cancel()
			if err == nil {
				break
			}
			if !wait.Sleep(ctx, time.Duration(fanout.RetryAfter)) {
				return
			}
		}
		r.feed.Restart(after)
		if r.send(ctx, page{restart: &after}) != nil {
			return
		}
	}
}

func (r *replica) send(ctx context.Context, p page) error {
	select {
	case r.pages <- p:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// pace makes a standby that has caught up wait after a page, which batches the next events.
// A grant ends the wait.
func (r *replica) pace(ctx context.Context, p *kvpb.FeedResponse) error {
	behind := position.End(p.Revision).After(position.From(p.Through))
	if len(p.Events) == 0 || behind || r.holding.Load() {
		return nil
	}
	pause := time.NewTimer(standbyPause)
	defer pause.Stop()
	select {
	case <-r.granted:
	case <-pause.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// stop ends answering and publishing for good.
func (r *replica) stop() {
	r.History.Drain(stopWithin)
	if r.release() {
		_ = r.Nodes.Publish(subjectReleased, nil)
		_ = r.Nodes.FlushTimeout(stopWithin) // the others notice by themselves that nobody publishes
	}
}

// release gives up the grant, and reports whether there was one and the leader
// knows.
func (r *replica) release() bool {
	request, held := r.rules.Release(r.now())
	if !held {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopWithin)
	defer cancel()
	if _, err := feed.AskGrant(ctx, r.Nodes, request); err != nil {
		r.Log.Info("cannot release the grant to publish; it will expire", "error", err)
		return false
	}
	return true
}
