package events

import (
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/recent"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/limits"
)

const (
	// recentBytesMax bounds the events kept in memory.
	recentBytesMax = 8 << 20
	// pollsShare bounds the waiting polls of a single sender.
	pollsShare = 1024
	// pollAnswersMax bounds the answers that are being built at the same time, for each Class of caller.
	pollAnswersMax = 16
)

// PollClass is a kind of caller. Each class has its own limits, so that no number of clients can crowd out the other classes.
type PollClass int

// The classes. A ServicePoll is one that a gateway or the KeyValue API makes on its own behalf, and not for a user.
const (
	ClientPoll PollClass = iota
	ServicePoll
	FanOutPoll
)

// Poll is one long poll.
type Poll struct {
	PollRequest
	Ask       *kvpb.FeedRequest
	Class     PollClass
	Principal string
	Follower  string // the name under which the sender wants compacted history kept, if any
	Own       bool   // the node polls on its own behalf
	ForClient bool   // a fan-out polls to answer a client's request for history
}

// PollRequest is the request that carries a poll.
type PollRequest interface {
	Sender() fair.Sender
	Permitted(*mvcc.Published) error
	Fail(error)
}

// FeedOptions are what a Feed needs of its node.
type FeedOptions struct {
	Node  string
	Term  func() uint64
	State func() *mvcc.Published
	// Barrier waits until the events of a state may be sent to a watch fan-out. The wait is needed because the polls of a fan-out
	// are not checked against permissions. Barrier returns false if ctx ends first.
	Barrier func(ctx context.Context, p *mvcc.Published) bool
	// Compacted reads events, including the compacted events that the node keeps for fan-outs, gateways and backups.
	Compacted func(*mvcc.Published, mvcc.EventQuery) (*mvcc.EventPage, error)
	// Unchanged reports whether it is certain that a range had no event after a position, up to and including the compacted revision.
	Unchanged func(p *mvcc.Published, key, end []byte, after api.Position) (bool, error)
	// Polled records how far a named reader of the feed (a fan-out, a gateway or a backup) has read.
	Polled func(follower string, after api.Position, now time.Time)
}

// Feed answers the polls of one node.
type Feed struct {
	FeedOptions
	*Recent
	ctx   context.Context // when it ends, all waiting polls fail
	end   context.CancelFunc
	lanes [FanOutPoll + 1]pollLane
	index historyIndex
}

// pollLane holds the limits on the polls of one Class of caller.
type pollLane struct {
	polls   *fair.Pool      // counts the polls that have been accepted
	answers *fair.Semaphore // counts the answers being built, each of which holds a page of events
}

// NewFeed returns a feed that answers until Stop, or until ctx ends.
func NewFeed(ctx context.Context, o FeedOptions) *Feed {
	p := o.State()
	f := &Feed{FeedOptions: o, Recent: newRecent(p.Revision, p.Compacted)}
	f.ctx, f.end = context.WithCancel(ctx)
	for class := range f.lanes {
		f.lanes[class] = pollLane{polls: fair.NewPool(pollsShare), answers: fair.NewSemaphore(pollAnswersMax)}
	}
	return f
}

var errFeedStops = api.Errorf(api.KindUnavailable, "this node is stopping: try another node")

// Serve answers a poll. It calls either answer or r.Fail, usually from a new goroutine.
func (f *Feed) Serve(r Poll, answer func(*kvpb.FeedResponse)) {
	l := f.lanes[r.Class]
	p, err := recent.NewPoll(r.Ask)
	if err != nil {
		r.Fail(err)
		return
	}
	if r.Ask.MaxBytes > recent.BytesMax && r.followerName(f.State().Judge) != "" {
		p.AllowFollower(r.Ask)
	}
	if _, ok := l.polls.Take(r.Sender(), 1); !ok {
		r.Fail(limits.ErrShare("feeds"))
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
			err = r.Permitted(now) // the permission may have been revoked during the wait
		}
		resp = p.Unpurged(resp, now)
		if err == nil && resp == nil {
			resp, err = p.StoredIn(now, func(q mvcc.EventQuery) (*mvcc.EventPage, error) { return f.stored(r, now, q) })
		}
		if err == nil && (r.ForClient || !r.follows(now.Judge)) {
			err = now.CheckEvents(resp.Events)
		}
		if err == nil && r.Class == FanOutPoll && !f.Barrier(f.ctx, now) {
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

// Stop fails all waiting polls and refuses new ones. It returns when all polls have ended, or when ctx ends.
func (f *Feed) Stop(ctx context.Context) {
	f.end()
	wait.Until(ctx, func() bool {
		return !slices.ContainsFunc(f.lanes[:], func(l pollLane) bool { return l.polls.Used() > 0 })
	})
}

// wait blocks until the poll can be answered. A nil answer without an error means that the events must be read from the store.
// The wait also ends when users or roles change. Otherwise, the time at which it ends could reveal changes of keys that the
// sender may no longer read.
func (f *Feed) wait(p *recent.Poll, users *auth.State) (*kvpb.FeedResponse, error) {
	timeout := time.NewTimer(time.Duration(p.WaitMillis) * time.Millisecond)
	defer timeout.Stop()
	for timeUp := p.WaitMillis == 0; ; {
		answer, next, changed := f.look(p, timeUp)
		switch next {
		case recent.Send:
			return answer, nil
		case recent.Read:
			return nil, nil
		}
		timeUp = f.State().Auth != users
		if timeUp { // answer now, so that the caller learns the new AuthRevision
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
