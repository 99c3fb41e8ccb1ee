package server

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/libs/core/mvcc"
	events "github.com/kvorum/kvorum/libs/core/recent"
	"github.com/kvorum/kvorum/libs/core/store/memstore"
	"github.com/kvorum/kvorum/services/node/wire"
)

// However many clients poll, only so many answers are in memory at once, and the
// fan-out does not wait for them.
func TestAnswersToPolls(t *testing.T) {
	m, _, err := member.Open(memstore.New(nil), 0)
	must.OK(t, err)
	f := newFeed(t.Context(), newRecent(1, 0), m.Published)
	poll := func(l lane) (answered func() bool) {
		r := newTestReads().read(time.Hour, 0, nil).request
		r.Parsed = &wire.Request{Ask: &kvpb.FeedRequest{}}
		f.serve(r, l, r.answerPage)
		return r.answered.Load
	}
	for range pollAnswersMax {
		f.clients.answers.Acquire(t.Context(), fair.Sender{})
	}
	client := poll(f.clients)
	wait.Until(t.Context(), poll(f.fanouts))
	if client() {
		t.Error("a poll is answered beyond the bound")
	}
	f.clients.answers.Release()
	wait.Until(t.Context(), client)
}

// Those who wait are woken when there is more, and when the state was exchanged.
func TestRecentWakes(t *testing.T) {
	r := newRecent(10, 0)
	poll, err := events.NewPoll(&kvpb.FeedRequest{After: &kvpb.Position{Revision: 11}, WaitMillis: 1})
	must.OK(t, err)
	for name, change := range map[string]func(){
		"added": func() { r.add(nil, 12, 4, 0) },
		"reset": func() { r.reset(13, 4) },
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
	f := newFeed(t.Context(), newRecent(1, 0), func() *mvcc.Published { return &mvcc.Published{Auth: auth.NewState()} })
	f.end() // a poll that waits fails
	poll, err := events.NewPoll(&kvpb.FeedRequest{After: &kvpb.Position{Revision: 2}, WaitMillis: api.MaxWaitMillis})
	if err == nil {
		_, err = f.wait(poll, auth.NewState())
	}
	if err != nil {
		t.Error(err)
	}
}
