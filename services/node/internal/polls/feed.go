// Package polls answers long polls for committed events: from the newest ones in memory, or from the store.
// Fan-outs, gateways, the KeyValue API and clients all follow the store that way.
package polls

import (
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	events "github.com/kvorum/kvorum/libs/core/recent"
	"github.com/kvorum/kvorum/services/node/internal/admission"
	"github.com/kvorum/kvorum/services/node/internal/historyindex"
)

const (
	// recentBytesMax bounds the events kept in memory. They also decide whether a gateway can resume a
	// quiet watch after a compaction, so a lower bound would end watches.
	recentBytesMax = 8 << 20
	// pollsShare bounds the waiting polls of a single sender.
	pollsShare = 1024
	// pollAnswersMax bounds the answers to polls that are made at the same time.
	pollAnswersMax = 16
)

// Class is a kind of caller. Each has limits of its own, so however many clients ask, the others are heard.
type Class int

// The classes. A Service is a gateway or the KeyValue API, when it asks for itself.
const (
	Client Class = iota
	Service
	FanOut
)

// Poll is one long poll.
type Poll struct {
	Request
	Ask       *kvpb.FeedRequest
	Class     Class
	Principal string
	Follower  string // the name under which it wants compacted history kept, if any
	Own       bool   // the node asks for itself
}

// Request is the request that carries a poll.
type Request interface {
	Sender() fair.Sender
	Permitted(*mvcc.Published) error
	Fail(error)
}

// Options are what a Feed needs of its node.
type Options struct {
	Node  string
	Term  func() uint64
	State func() *mvcc.Published
	// Barrier waits until the events of a state may go to a fan-out, whose polls are not authorized. It returns false if ctx ends first.
	Barrier func(ctx context.Context, p *mvcc.Published) bool
	// Compacted reads events, also those that are kept for followers beyond a compaction.
	Compacted func(*mvcc.Published, mvcc.EventQuery) (*mvcc.EventPage, error)
	// Polled records the position of a follower.
	Polled func(follower string, after api.Position, now time.Time)
}

// Feed answers the polls of one node.
type Feed struct {
	Options
	*Recent
	ctx   context.Context // its end answers all that wait
	end   context.CancelFunc
	lanes [FanOut + 1]lane
	index historyindex.Index
}

// lane bounds the polls of a class.
type lane struct {
	polls   *fair.Pool      // one for each that was taken
	answers *fair.Semaphore // one for each whose answer is being made, a page of events in memory
}

// New returns a feed that answers until Stop, or until ctx ends.
func New(ctx context.Context, o Options) *Feed {
	p := o.State()
	f := &Feed{Options: o, Recent: newRecent(p.Revision, p.Compacted)}
	f.ctx, f.end = context.WithCancel(ctx)
	for class := range f.lanes {
		f.lanes[class] = lane{polls: fair.NewPool(pollsShare), answers: fair.NewSemaphore(pollAnswersMax)}
	}
	return f
}

var errFeedStops = api.Errorf(api.KindUnavailable, "this node is stopping: try another node")

// Serve calls either answer or r.Fail, usually from a goroutine of the poll's own.
func (f *Feed) Serve(r Poll, answer func(*kvpb.FeedResponse)) {
	l := f.lanes[r.Class]
	p, err := events.NewPoll(r.Ask)
	if err != nil {
		r.Fail(err)
		return
	}
	if r.Ask.MaxBytes > events.BytesMax && r.followerName(f.State().Judge) != "" {
		p.AllowFollower(r.Ask)
	}
	if _, ok := l.polls.Take(r.Sender(), 1); !ok {
		r.Fail(admission.ErrShare("feeds"))
		return
	}
	if f.Stopped() { // after Take, so that Stop waits for every poll that is served
		l.polls.Add(r.Sender(), -1)
		r.Fail(errFeedStops)
		return
	}
	go func() {
		defer l.polls.Add(r.Sender(), -1)
		before := f.State()
		var resp *kvpb.FeedResponse
		err := r.Permitted(before)
		if err == nil {
			resp, err = f.wait(p, before.Auth)
		}
		l.answers.Acquire(context.Background(), r.Sender())
		defer l.answers.Release()
		now := f.State()
		if err == nil {
			err = r.Permitted(now) // it may have waited for long
		}
		resp = p.Unpurged(resp, now)
		if err == nil && resp == nil {
			resp, err = p.StoredIn(now, func(q mvcc.EventQuery) (*mvcc.EventPage, error) { return f.stored(r, now, q) })
		}
		if err == nil && r.Class == FanOut && !f.Barrier(f.ctx, now) {
			err = errFeedStops
		}
		if err != nil {
			r.Fail(err)
			return
		}
		resp.Node, resp.Term, resp.ClusterUid = f.Node, f.Term(), now.Roster.GetUid()
		resp.NextEntry = now.NextEntry()
		if now.Judge != nil {
			resp.AuthRevision = now.Auth.Settings.Revision
		}
		answer(resp)
	}()
}

// Stopped reports whether the feed refuses polls.
func (f *Feed) Stopped() bool { return f.ctx.Err() != nil }

// Stop answers all that wait, and has done so when it returns or ctx ends.
func (f *Feed) Stop(ctx context.Context) {
	f.end()
	wait.Until(ctx, func() bool { return !slices.ContainsFunc(f.lanes[:], func(l lane) bool { return l.polls.Used() > 0 }) })
}

// wait waits until there is an answer; nil is one that the store has. The wait ends when users
// or roles change, so that its length tells nothing about keys that may no longer be read.
func (f *Feed) wait(p *events.Poll, users *auth.State) (*kvpb.FeedResponse, error) {
	timeout := time.NewTimer(time.Duration(p.WaitMillis) * time.Millisecond)
	defer timeout.Stop()
	for timeUp := p.WaitMillis == 0; ; {
		answer, next, changed := f.look(p, timeUp)
		switch next {
		case events.Send:
			return answer, nil
		case events.Read:
			return nil, nil
		}
		timeUp = f.State().Auth != users
		if timeUp { // the reply has AuthRevision
			continue
		}
		select {
		case <-changed:
		case <-timeout.C:
			timeUp = true
		case <-f.ctx.Done():
			return nil, errFeedStops
		}
	}
}
