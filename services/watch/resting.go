package watch

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/fanout"
	"github.com/kvorum/kvorum/libs/feed"
)

// rest is a time in which nobody needs the fan-out. over is closed when the replica
// knows its role again; elsewhere tells then that another one publishes.
type rest struct {
	over      chan struct{}
	elsewhere bool
}

// errHeeded ends the following of a replica that rests.
var errHeeded = errors.New("an event has a subscriber")

// rest gives up publishing and waits until a client asks, an event since through
// has a subscriber or there is a watcher. It gives a position that no event with
// a subscriber is before, nil where that is not known.
func (r *replica) rest(ctx context.Context, through api.Position) (*api.Position, error) {
	r.log.Info("ready: idle until there is a watcher", "after", through)
	r.resting.Store(&rest{over: make(chan struct{})})
	r.holding.Store(false)
	r.release()
	r.show()
	r.requests.open()
	ctx, end := context.WithCancel(ctx)
	defer end()
	follower := feed.NewFollower(&r.inner, feed.Heeded, through, r.log)
	ended := make(chan error, 1)
	go func() {
		ended <- follower.Follow(ctx, func(p *kvpb.FeedResponse) error {
			r.told(p)
			if len(p.Events) > 0 {
				return errHeeded
			}
			through = feed.Position(p.Through)
			return nil
		})
	}()
	after := func(err error) *api.Position {
		if api.KindOf(err) == api.KindCompacted {
			return nil
		}
		return &through
	}
	beat := time.NewTicker(time.Duration(fanout.BeatEvery))
	defer beat.Stop()
	for routes := r.routes(); ; {
		select {
		case <-r.wanted:
		case <-beat.C:
			if now := r.routes(); now != routes {
				routes = now
				follower.Again()
			}
			if !fanout.Watched(r.interest) {
				continue
			}
		case <-r.progress: // of another that does not rest
			continue
		case err := <-ended:
			if errors.Is(err, feed.ErrReplaced) {
				return nil, err
			}
			return after(err), ctx.Err()
		case err := <-r.lost:
			return nil, err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		end()
		return after(<-ended), nil
	}
}

// rouse ends the rest for the requests that wait, once all is published that was
// there when they came; those that another replica answers get no answer here. A grant
// that has run out on the way here does not tell that there is another.
func (r *replica) rouse() {
	s := r.resting.Load()
	switch {
	case s == nil:
		return
	case !r.holding.Load() && !r.elsewhere:
		return
	case !r.holding.Load():
		s.elsewhere = true
		r.requests.close()
	case r.newest.After(r.current.Load().Through()):
		return
	}
	r.resting.Store(nil)
	close(s.over)
}

// begins is where a holder follows from: the end of the store, or, if there is one,
// the first event after a position that has a subscriber.
func (r *replica) begins(ctx context.Context, after *api.Position) (start api.Position, err error) {
	if after != nil {
		page, err := feed.Ask(ctx, &r.inner, feed.SubjectHeeded, &kvpb.FeedRequest{After: feed.Wire(*after)})
		r.newest = feed.End(page.Revision)
		if err == nil {
			r.told(page)
			r.rules.Compacted(page.Compacted)
		}
		switch {
		case err == nil && len(page.Events) > 0:
			return fanout.Before(page.Events[0]), nil
		case api.KindOf(err) != api.KindCompacted:
			return r.newest, err
		}
	}
	page, err := feed.Latest(ctx, &r.inner, feed.Internal)
	if err == nil {
		r.told(page)
		r.rules.Compacted(page.Compacted)
		r.newest = feed.End(page.Revision)
	}
	return r.newest, err
}
