package events

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/recent"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// permitted is a request that may read everything, and must not fail.
type permitted struct{ t *testing.T }

func (permitted) Sender() fair.Sender             { return fair.Sender{} }
func (permitted) Permitted(*mvcc.Published) error { return nil }
func (p permitted) Fail(err error)                { p.t.Error(err) }

// However many clients poll, only so many answers are in memory at once, and the
// fan-out does not wait for them.
func TestAnswersToPolls(t *testing.T) {
	m, _, err := member.Open(memstore.New(nil), 0)
	must.OK(t, err)
	f := NewFeed(t.Context(), FeedOptions{
		Term: func() uint64 { return 1 }, State: m.Published,
		Barrier: func(context.Context, *mvcc.Published) bool { return true }, Compacted: (*mvcc.Published).Events,
	})
	poll := func(class PollClass) (answered func() bool) {
		var done atomic.Bool
		f.Serve(Poll{PollRequest: permitted{t}, Ask: &kvpb.FeedRequest{}, Class: class}, func(*kvpb.FeedResponse) { done.Store(true) })
		return done.Load
	}
	for range pollAnswersMax {
		f.lanes[ClientPoll].answers.Acquire(t.Context(), fair.Sender{})
	}
	client := poll(ClientPoll)
	wait.Until(t.Context(), poll(FanOutPoll))
	if client() {
		t.Error("a poll is answered beyond the bound")
	}
	f.lanes[ClientPoll].answers.Release()
	wait.Until(t.Context(), client)
}

// Those who wait are woken when there is more, and when the state was exchanged.
func TestRecentWakes(t *testing.T) {
	r := newRecent(10, 0)
	poll, err := recent.NewPoll(&kvpb.FeedRequest{After: &kvpb.Position{Revision: 11}, WaitMillis: 1})
	must.OK(t, err)
	for name, change := range map[string]func(){
		"added": func() { r.Add(nil, 12, 4, 0) },
		"reset": func() { r.Reset(13, 4) },
	} {
		_, _, changed := r.look(poll, false)
		change()
		select {
		case <-changed:
		default:
			t.Errorf("%s: those who wait were not woken", name)
		}
	}
}

// A change of users ends a wait, even if it came just before the wait began.
func TestPollEndsWhenUsersHaveChanged(t *testing.T) {
	f := NewFeed(t.Context(), FeedOptions{State: func() *mvcc.Published { return &mvcc.Published{Revision: 1, Auth: auth.NewState()} }})
	f.end() // a poll that waits fails
	poll, err := recent.NewPoll(&kvpb.FeedRequest{After: &kvpb.Position{Revision: 2}, WaitMillis: api.MaxWaitMillis})
	if err == nil {
		_, err = f.wait(poll, auth.NewState())
	}
	if err != nil {
		t.Error(err)
	}
}
