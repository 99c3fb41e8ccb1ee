package watch

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/fanout"
	"github.com/kvorum/kvorum/libs/feed"
)

// rest is a time in which nobody needs the fan-out. over is closed when the replica
// knows its role again; elsewhere tells then that another one publishes.
type rest struct {
	over      chan struct{}
	elsewhere bool
	// standbysUntil is when every standby has gone idle too or has taken the grant. Either way it takes requests.
	standbysUntil time.Time
}

// rest gives up publishing and waits until the replica must wake.
func (r *replica) rest(ctx context.Context) error {
	r.log.Info("ready: idle until there is a watcher", "after", r.rules.From())
	s := &rest{over: make(chan struct{})}
	if r.holding.Load() {
		s.standbysUntil = time.Now().Add(standbyLinger)
	}
	r.resting.Store(s)
	r.holding.Store(false)
	r.release()
	r.show()
	r.requests.open()
	var following sync.WaitGroup
	defer following.Wait()
	ctx, end := context.WithCancel(ctx)
	defer end()
	follower, ended := feed.NewFollower(&r.inner, feed.Heeded, r.rules.From(), r.log), make(chan error, 1)
	r.pages = make(chan page)
	following.Go(func() {
		ended <- follower.Follow(ctx, func(p *kvpb.FeedResponse) error {
			r.told(p)
			if r.send(ctx, page{FeedResponse: p}) == nil && len(p.Events) > 0 {
				<-ctx.Done() // ask no further: see IdlePage
			}
			return ctx.Err()
		})
	})
	beat := time.NewTicker(time.Duration(fanout.BeatEvery))
	defer beat.Stop()
	for wake := false; !wake; {
		select {
		case <-r.wanted:
			wake = true
		case <-beat.C:
			action := r.rules.Tick(r.now(), r.routes())
			if wake = action == fanout.WakeUp; action == fanout.AskAgain {
				follower.Again()
			}
		case <-r.progress: // of another that does not rest
		case p := <-r.pages:
			wake = r.rules.IdlePage(p.FeedResponse, nil)
		case err := <-ended: // also when ctx ends
			if errors.Is(err, feed.ErrReplaced) {
				return err
			}
			wake = r.rules.IdlePage(nil, err)
		case err := <-r.lost:
			return err
		}
	}
	return ctx.Err()
}

// rouse ends the rest for the requests that wait. Those that another replica answers get no answer here.
func (r *replica) rouse() {
	s := r.resting.Load()
	if s == nil {
		return
	}
	if ready, elsewhere := r.rules.Ready(r.current.Load()); ready {
		if s.elsewhere = elsewhere; elsewhere {
			r.requests.close()
		}
		r.resting.Store(nil)
		close(s.over)
	}
}

// start asks the store where a holder begins.
func (r *replica) start(ctx context.Context) {
	ctx, cancel := r.startLimit.apply(ctx, startTimeout)
	defer cancel()
	var page *kvpb.FeedResponse
	var err error
	if request := r.rules.StartRequest(); request != nil {
		page, err = feed.Ask(ctx, &r.inner, feed.SubjectHeeded, request)
	} else {
		page, err = feed.Latest(ctx, &r.inner, feed.Internal)
	}
	if err == nil {
		r.told(page)
	}
	if r.rules.Start(page, err) {
		r.log.Warn("events were compacted before the fan-out read them; plain subscribers miss them", "error", err)
		r.start(ctx)
	}
}

// prepareResume prepares a new process for publishing what its predecessor has left. As after a
// rest, requests wait until that is done.
func (r *replica) prepareResume(ctx context.Context, roundTrip time.Duration) {
	r.resting.Store(&rest{over: make(chan struct{})})
	awaitMembers(ctx, roundTrip, func(ctx context.Context, subject string) (*kvpb.StatusResponse, error) {
		return askStatus(ctx, r.kv, subject)
	})
}
