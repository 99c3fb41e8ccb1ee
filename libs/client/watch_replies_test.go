package client

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/watchstate"
	"github.com/kvorum/kvorum/libs/shared/position"
)

func TestRepliesAreNotLost(t *testing.T) {
	for name, between := range map[string]func(*replyMonitor){
		"outage":   func(m *replyMonitor) { m.lost(true) },
		"reply":    func(m *replyMonitor) { m.record(nil) },
		"overload": func(m *replyMonitor) { m.record(api.Errorf(api.KindOverloaded, "busy")) },
		"rare failures": func(m *replyMonitor) {
			for range successRounds {
				m.lost(false)
			}
		},
	} {
		var m replyMonitor
		for range 2 * unansweredRounds {
			m.record(api.Errorf(api.KindTimeout, "no answer"))
			if m.lost(false) {
				t.Fatalf("%s: replies count as lost", name)
			}
			between(&m)
		}
	}
}

func TestWatchEndsWithoutReplies(t *testing.T) {
	g, ctx := guard(t, map[string][]string{}), within(t, patience)
	var gone atomic.Bool
	g.serve(t, api.SubjectHistory, func(*nats.Msg) (proto.Message, *api.Error) {
		if gone.Load() {
			return nil, api.Errorf(api.KindUnavailable, "nothing answers")
		}
		return &kvpb.HistoryResponse{Through: position.Wire(api.End(1))}, nil
	})
	c := New(g.nc)
	defer c.Close()
	w, err := c.Watch(ctx, Key("/a"), From(1))
	must.OK(t, err)
	gone.Store(true)
	w.step(func(s *watchstate.State) { s.Progress(watchstate.Progress{Through: api.End(2)}) })
	for f := (confirmer{c: c, l: w.listener}); w.ctx.Err() == nil; {
		f.round(false)
	}
	if _, err := w.Next(ctx); !errors.Is(err, ErrUnavailable) || w.Through() != api.End(1) {
		t.Errorf("the watch ends with %v, through %v", err, w.Through())
	}
}
