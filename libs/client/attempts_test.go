package client

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/internal/transport"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// scripted is a node that answers the first attempt with first, once a repeat has arrived, and
// all repeats with repeat. A nil reply is never sent.
type scripted struct {
	first, repeat *nats.Msg
	attempts      atomic.Int64
	repeated      chan struct{}
}

func (s *scripted) Answer(_ context.Context, m *nats.Msg, ended <-chan time.Time) (*nats.Msg, error) {
	timeout, err := time.ParseDuration(m.Header.Get(api.HeaderTimeout))
	if err != nil {
		return nil, err
	}
	if timeout <= retry.Quick { // a node would give up too early
		return refusalOf(api.KindBadRequest), nil
	}
	reply := s.repeat
	switch s.attempts.Add(1) {
	case 1:
		<-s.repeated
		reply = s.first
	case 2:
		close(s.repeated)
	}
	if reply == nil {
		<-ended
		return nil, context.DeadlineExceeded
	}
	return reply, nil
}

// clientOf returns a client whose requests go to a node in this process.
func clientOf(t *testing.T, node transport.Node) *Client {
	nc := must.In(t).Get(nats.Connect(natstest.Start(t, &server.Options{}).ClientURL()))
	t.Cleanup(nc.Close)
	return New(nc, Timeout(time.Minute), func(c *config) { c.Node = node })
}

func refusalOf(kind api.Kind) *nats.Msg {
	e := api.Errorf(kind, "test")
	return &nats.Msg{Header: e.Header(), Data: e.Body()}
}

func TestAnswerToAnyAttemptCounts(t *testing.T) {
	results := &nats.Msg{Data: []byte("results")}
	omitted := &nats.Msg{Header: nats.Header{api.HeaderDuplicate: {"true"}, api.HeaderOmitted: {"true"}}, Data: []byte("omitted")}
	for name, c := range map[string]struct {
		first, repeat *nats.Msg
		want          string
	}{
		"the first reply is late":                    {results, nil, "results"},
		"the repeat overtakes the first reply":       {results, omitted, "results"},
		"the first attempt is lost":                  {nil, results, "results"},
		"the first reply is lost":                    {nil, omitted, "omitted"},
		"the first attempt is refused late":          {refusalOf(api.KindNoLeader), results, "results"},
		"a refusal says nothing of the open attempt": {nil, refusalOf(api.KindNoSpace), "timeout"},
		"both attempts are refused":                  {refusalOf(api.KindNoSpace), refusalOf(api.KindNoSpace), "no_space"},
		"the first attempt has no leader":            {refusalOf(api.KindNoLeader), refusalOf(api.KindNoSpace), "no_space"},
		"the first attempt times out":                {refusalOf(api.KindTimeout), refusalOf(api.KindNoSpace), "timeout"},
		"a refusal overtakes the success":            {results, refusalOf(api.KindNoSpace), "results"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := &scripted{first: c.first, repeat: c.repeat, repeated: make(chan struct{})}
			reply, _, err := clientOf(t, node).Send(t.Context(), &nats.Msg{Subject: api.SubjectPut + "k"})
			got := string(api.KindOf(err))
			if err == nil {
				got = string(reply.Data)
			}
			if got != c.want {
				t.Errorf("got %s (%v) after %d attempts, want %s", got, err, node.attempts.Load(), c.want)
			}
		})
	}
}

// A node hashes the passwords again for each attempt. If that takes longer than the client's
// patience, a later attempt ends no sooner than the first.
func TestLateAnswerToAChangeOfUsersCounts(t *testing.T) {
	t.Parallel()
	nc := must.In(t).Get(nats.Connect(natstest.Start(t, &server.Options{}).ClientURL()))
	defer nc.Close()
	var first *nats.Msg
	must.In(t).Get(nc.Subscribe(api.SubjectAuthChange, func(m *nats.Msg) {
		if first == nil {
			first = m
			return
		}
		_ = first.Respond(nil) // the call fails if this does
	}))
	_, err := New(nc).ChangeUsers(t.Context(), AddUser(&Login{Name: "app", Password: "secret"}))
	must.OK(t, err)
}

func TestWritesThatReturnValues(t *testing.T) {
	put := &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{}}}
	swap := &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{PrevKv: true}}}
	get := &kvpb.RequestOp{Request: &kvpb.RequestOp_Range{Range: &kvpb.RangeRequest{}}}
	nested := &kvpb.RequestOp{Request: &kvpb.RequestOp_Txn{Txn: &kvpb.TxnRequest{Failure: []*kvpb.RequestOp{get}}}}
	for txn, want := range map[*kvpb.TxnRequest]bool{
		{Success: []*kvpb.RequestOp{put}, Failure: []*kvpb.RequestOp{get}}: false,
		{Success: []*kvpb.RequestOp{get, put}}:                             true,
		{Success: []*kvpb.RequestOp{put, nested}}:                          true,
		{Failure: []*kvpb.RequestOp{swap}}:                                 true,
	} {
		if writesAndReturnsValues(txn) != want {
			t.Errorf("%v: want %v", txn, want)
		}
	}
}

func TestClosingTheConnectionLeavesAWriteUnknown(t *testing.T) {
	url := natstest.Start(t, &server.Options{}).ClientURL()
	node := must.In(t).Get(nats.Connect(url))
	defer node.Close()
	for range 20 { // the client learns of the end in two ways, whose order is random
		nc := must.In(t).Get(nats.Connect(url))
		received := must.In(t).Get(node.Subscribe(api.SubjectPut+">", func(*nats.Msg) { nc.Close() }))
		must.OK(t, node.Flush())
		_, err := New(nc).Put(waittest.Context(t), "/a", nil)
		if !api.KindOf(err).Unknown() {
			t.Fatalf("a write that a node has received ends with: %v", err)
		}
		must.OK(t, received.Unsubscribe())
	}
}
