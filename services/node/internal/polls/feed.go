// Package polls answers long polls for committed events. Fan-outs, gateways, the KeyValue API and clients all follow the store
// that way.
//
// A poll asks for the events after a position. The caller keeps that position, so the node needs no subscription state, and any
// node can answer the next poll. The rules are in internal/core/recent; this package adds the waiting and the limits.
//
// The applier adds the events of each apply to [Recent], a bounded buffer under a mutex, and wakes the waiting polls.
// [Feed.Serve] runs each poll in a goroutine of its own, which
//
//  1. checks the sender's permission,
//  2. waits until Recent has matching events, the poll's time is up, or users or roles change,
//  3. checks the permission again, in the newest state, and
//  4. answers from Recent, or from the store if the events are older than Recent's.
//
// Each [Class] of caller has separate limits, so that clients cannot crowd out fan-outs and gateways.
//
// A follower is a fan-out, a gateway or a backup that names itself in its polls. The nodes record its position and keep the
// history that it still needs across a compaction (followers.go, and docs/internals/decisions/0019-compaction-and-watches.md).
// Other clients cannot read compacted events from the store, but their polls skip the compacted history if their range has
// provably not changed in it (stored.go).
package polls

import (
	"context"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	events "github.com/kvorum/kvorum/internal/core/recent"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/admission"
	"github.com/kvorum/kvorum/services/node/internal/historyindex"
)

const (
	// recentBytesMax bounds the events kept in memory.
	recentBytesMax = 8 << 20
	// pollsShare bounds the waiting polls of a single sender.
	pollsShare = 1024
	// pollAnswersMax bounds the answers that are being built at the same time, for each Class of caller.
	pollAnswersMax = 16
)

// Class is a kind of caller. Each class has its own limits, so that no number of clients can crowd out the other classes.
type Class int

// The classes. A Service is a gateway or the KeyValue API when it polls on its own behalf, and not for a user.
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
	Follower  string // the name under which the sender wants compacted history kept, if any
	Own       bool   // the node polls on its own behalf
	ForClient bool   // a fan-out polls to answer a client's request for history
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
	Options
	*Recent
	ctx   context.Context // when it ends, all waiting polls fail
	end   context.CancelFunc
	lanes [FanOut + 1]lane
	index historyindex.Index
}

// lane holds the limits on the polls of one Class of caller.
type lane struct {
	polls   *fair.Pool      // counts the polls that have been accepted
	answers *fair.Semaphore // counts the answers being built, each of which holds a page of events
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

// Serve answers a poll. It calls either answer or r.Fail, usually from a new goroutine.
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
			err = r.Permitted(now) // the permission may have been revoked during the wait
		}
		resp = p.Unpurged(resp, now)
		if err == nil && resp == nil {
			resp, err = p.StoredIn(now, func(q mvcc.EventQuery) (*mvcc.EventPage, error) { return f.stored(r, now, q) })
		}
		if err == nil && (r.ForClient || !r.follows(now.Judge)) {
			err = now.CheckEvents(resp.Events)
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

// Stop fails all waiting polls and refuses new ones. It returns when all polls have ended, or when ctx ends.
func (f *Feed) Stop(ctx context.Context) {
	f.end()
	wait.Until(ctx, func() bool { return !slices.ContainsFunc(f.lanes[:], func(l lane) bool { return l.polls.Used() > 0 }) })
}

// wait blocks until the poll can be answered. A nil answer without an error means that the events must be read from the store.
// The wait also ends when users or roles change. Otherwise, the time at which it ends could reveal changes of keys that the
// sender may no longer read.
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
