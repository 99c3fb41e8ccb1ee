package longpoll_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/longpoll"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/position"
)

func end(revision int64) *kvpb.Position { return position.Wire(api.End(revision)) }

// node answers each poll with the next revision, as text.
type node struct {
	old, idle bool  // it knows no streams; its pages are empty
	ahead     int64 // revisions that it has beyond each page
	pageBytes int
	lose      int64 // the page of this revision, once
}

func (n *node) serve(m *nats.Msg) {
	poll := new(kvpb.FeedRequest)
	if err := proto.Unmarshal(m.Data, poll); err != nil {
		panic(err)
	}
	for stream := longpoll.NewStreamSender(m.Header, poll); poll != nil; {
		revision := poll.After.Revision + 1
		page := &kvpb.FeedResponse{Through: end(revision), Revision: revision + n.ahead}
		if !n.idle {
			page.Events = []*kvpb.Event{{}}
		}
		reply := &nats.Msg{Header: nats.Header{}, Data: strconv.AppendInt(nil, revision, 10)}
		poll = nil
		if !n.old {
			poll = stream.Next(reply.Header, page, n.pageBytes)
		}
		if revision == n.lose {
			n.lose = 0
		} else if m.RespondMsg(reply) != nil {
			return
		}
	}
}

func TestStream(t *testing.T) {
	const maxBytes = 10_000
	url := natstest.Start(t, &server.Options{}).ClientURL()
	for name, c := range map[string]struct {
		node    node
		noWait  bool
		reset   int64   // before the poll after this revision
		afters  []int64 // the positions polled after 1, 2, 3 and 4
		streams int64
	}{
		"one-stream":      {streams: 1},
		"old-node":        {node: node{old: true}, streams: 4},
		"empty-pages":     {node: node{idle: true}, streams: 4},
		"catching-up":     {node: node{ahead: 1}, streams: 4},
		"out-of-bytes":    {node: node{pageBytes: maxBytes / 2}, streams: 2},
		"out-of-time":     {noWait: true, streams: 4},
		"first-page-lost": {node: node{lose: 2}, streams: 2},
		"later-page-lost": {node: node{lose: 4}, streams: 2},
		"reset":           {reset: 3, streams: 2},
		"other-positions": {afters: []int64{4, 9, 10}, streams: 3},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
			defer cancel()
			nc := must.In(t).Get(nats.Connect(url))
			defer nc.Close()
			var streams atomic.Int64
			must.In(t).Get(nc.Subscribe(name, func(m *nats.Msg) {
				streams.Add(1)
				c.node.serve(m)
			}))
			r := longpoll.StreamReceiver{Conn: nc}
			for _, after := range slices.Concat([]int64{1, 2, 3, 4}, c.afters) {
				poll := &kvpb.FeedRequest{After: end(after), MaxBytes: maxBytes, WaitMillis: waittest.Timeout.Milliseconds()}
				if c.noWait {
					poll.WaitMillis = 0
				}
				if after == c.reset {
					r.Reset()
				}
				reply, err := r.Poll(ctx, &nats.Msg{Subject: name, Header: nats.Header{}, Data: must.In(t).Get(proto.Marshal(poll))})
				must.OK(t, err)
				if string(reply.Data) != strconv.FormatInt(after+1, 10) {
					t.Fatalf("revision %s follows %d", reply.Data, after)
				}
			}
			r.Close()
			if streams.Load() != c.streams || nc.NumSubscriptions() != 1 {
				t.Errorf("%d streams, want %d; %d inboxes left", streams.Load(), c.streams, nc.NumSubscriptions()-1)
			}
		})
	}
}

func TestNoLeader(t *testing.T) {
	r := longpoll.StreamReceiver{Conn: must.In(t).Get(nats.Connect(natstest.Start(t, &server.Options{}).ClientURL()))}
	defer r.Conn.Close()
	if _, err := r.Poll(t.Context(), nats.NewMsg("feed")); !errors.Is(err, nats.ErrNoResponders) {
		t.Errorf("got %v", err)
	}
}
