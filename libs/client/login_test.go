package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/retry"
)

// patience ends a test that hangs.
const patience = 3 * time.Minute

// guarded is a NATS server with users whose passwords are their names.
type guarded struct {
	*server.Server
	nc *nats.Conn // of the fake nodes

	mu      sync.Mutex
	users   map[string][]string // what each may subscribe to besides answers; none: everything
	refused int
}

func guard(t *testing.T, users map[string][]string) *guarded {
	t.Helper()
	g := &guarded{users: users}
	users["node"] = nil
	g.Server = natstest.Start(t, &server.Options{CustomClientAuthentication: g})
	var err error
	g.nc, err = nats.Connect(g.url("node:node"))
	must.OK(t, err)
	t.Cleanup(g.nc.Close)
	return g
}

// Check is server.Authentication's.
func (g *guarded) Check(c server.ClientAuthentication) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	o := c.GetOpts()
	allowed, known := g.users[o.Username]
	if !known || o.Password != o.Username {
		g.refused++
		return false
	}
	u := &server.User{Username: o.Username}
	if allowed != nil {
		u.Permissions = &server.Permissions{Subscribe: &server.SubjectPermission{Allow: append([]string{"_INBOX.>"}, allowed...)}}
	}
	c.RegisterUser(u)
	return true
}

// set adds or deletes a user, and gives how often somebody was refused so far.
func (g *guarded) set(user string, known bool) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if known {
		g.users[user] = nil
	} else {
		delete(g.users, user)
	}
	return g.refused
}

func (g *guarded) url(user string) string { return "nats://" + user + "@" + g.Addr().String() }

// serve answers requests on a subject.
func (g *guarded) serve(t *testing.T, subject string, answer func(*nats.Msg) (proto.Message, *api.Error)) {
	t.Helper()
	_, err := g.nc.Subscribe(subject, func(m *nats.Msg) {
		a, refusal := answer(m)
		if refusal != nil {
			_ = m.RespondMsg(&nats.Msg{Header: refusal.Header(), Data: refusal.Body()})
			return
		}
		data, err := proto.Marshal(a)
		if err != nil {
			t.Error(err)
		}
		_ = m.Respond(data)
	})
	must.OK(t, err)
	must.OK(t, g.nc.Flush())
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// TestLogin: who is refused hears it at once, and why, but never the password.
func TestLogin(t *testing.T) {
	g := guard(t, map[string][]string{"alice": nil})
	for name, c := range map[string]struct {
		url  string
		opts []nats.Option
		want error
	}{
		"right":         {g.url("alice:alice"), nil, nil},
		"option":        {g.ClientURL(), []nats.Option{nats.UserInfo("alice", "alice")}, nil},
		"nobody":        {g.ClientURL(), nil, ErrUnauthenticated},
		"wrong":         {g.url("alice:s3cret"), nil, ErrLoginFailed},
		"wrong option":  {g.ClientURL(), []nats.Option{nats.UserInfo("alice", "s3cret")}, ErrLoginFailed},
		"unknown token": {g.ClientURL(), []nats.Option{nats.Token("s3cret")}, ErrLoginFailed},
	} {
		client, err := Connect(within(t, patience), c.url, NATS(c.opts...))
		if !errors.Is(err, c.want) || err != nil && strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		if err == nil {
			client.Close()
		}
	}
}

func TestServerWithoutTLS(t *testing.T) {
	plain := guard(t, map[string][]string{})
	_, err := Connect(within(t, patience), plain.ClientURL(), NATS(nats.Secure()))
	if err == nil || !strings.Contains(err.Error(), "does not offer TLS") {
		t.Errorf("TLS to a server without it: %v", err)
	}
}

// TestRefusedForAWhile: a client whose connection ended goes on when it is accepted again,
// however often it was refused meanwhile, and says why it does not work until then.
func TestRefusedForAWhile(t *testing.T) {
	g := guard(t, map[string][]string{"alice": nil})
	g.serve(t, api.SubjectAuthStatus, func(*nats.Msg) (proto.Message, *api.Error) {
		return &kvpb.AuthStatusResponse{User: "alice"}, nil
	})
	c, err := Connect(within(t, patience), g.url("alice:alice"))
	must.OK(t, err)
	defer c.Close()
	id, err := c.Conn().GetClientID()
	must.OK(t, err)
	before := g.set("alice", false)
	must.OK(t, g.DisconnectClientByID(id))
	for g.set("alice", false) < before+4 { // nats.go gives up after two, if it is let
		if _, err := c.AuthStatus(within(t, time.Second)); !errors.Is(err, ErrUnauthenticated) {
			t.Fatalf("while it is refused: %v", err)
		}
	}
	g.set("alice", true)
	if s, err := c.AuthStatus(within(t, patience)); err != nil || s.GetUser() != "alice" {
		t.Errorf("accepted again: %v, %v", s, err)
	}
}

// TestDeafWatch: a range whose smallest subject the user may not subscribe to is watched by
// its history, and one that he may not read is refused.
func TestDeafWatch(t *testing.T) {
	g := guard(t, map[string][]string{"alice": {api.SubjectProgress}})
	var revision atomic.Int64
	var lost atomic.Bool
	revision.Store(7)
	g.serve(t, api.SubjectRange, func(*nats.Msg) (proto.Message, *api.Error) {
		return &kvpb.RangeResponse{Revision: revision.Load()}, nil
	})
	g.serve(t, api.SubjectHistory, func(m *nats.Msg) (proto.Message, *api.Error) {
		var req kvpb.HistoryRequest
		if err := proto.Unmarshal(m.Data, &req); err != nil {
			t.Error(err)
		}
		if string(req.Key) != "/a" || lost.Load() {
			return nil, api.Errorf(api.KindPermissionDenied, "no")
		}
		now := revision.Load()
		resp := &kvpb.HistoryResponse{Through: &kvpb.Position{Revision: now}, Epoch: &kvpb.Epoch{Term: 1}}
		for r := req.GetSince().GetRevision() + 1; req.Since != nil && r <= now; r++ {
			resp.Events = append(resp.Events, &kvpb.Event{Last: true, Kv: &kvpb.KeyValue{Key: []byte("/b"), ModRevision: r}})
		}
		return resp, nil
	})
	c, err := Connect(within(t, patience), g.url("alice:alice"))
	must.OK(t, err)
	defer c.Close()
	if _, err := c.Watch(within(t, patience), Prefix("/x/")); !errors.Is(err, ErrPermissionDenied) {
		t.Errorf("a range that may not be read: %v", err)
	}
	w, err := c.Watch(within(t, patience), Interval("/a", "/c"))
	must.OK(t, err)
	defer w.Close()
	go func() {
		for sequence := 1; ; sequence++ {
			h := nats.Header{api.HeaderEpoch: {"1.0"}, api.HeaderSequence: {fmt.Sprint(sequence)}, api.HeaderThrough: {fmt.Sprint(revision.Load(), ".0")}}
			if g.nc.PublishMsg(&nats.Msg{Subject: api.SubjectProgress, Header: h}) != nil {
				return // the test is over
			}
			time.Sleep(time.Millisecond)
		}
	}()
	for r := int64(8); r < 12; r++ {
		revision.Store(r)
		got, err := w.Next(within(t, patience))
		if err != nil || got.Revision != r {
			t.Fatalf("%+v, %v, want revision %d", got, err, r)
		}
	}
	lost.Store(true) // and nothing else happens
	if _, err := w.Next(within(t, patience)); !errors.Is(err, ErrPermissionDenied) {
		t.Errorf("the right is lost: %v", err)
	}
}

// A node would take a gateway's poll with a sender for that of one of the gateway's clients.
func TestPollNamesNoSender(t *testing.T) {
	g := guard(t, map[string][]string{"alice": nil})
	g.serve(t, api.SubjectFeed, func(m *nats.Msg) (proto.Message, *api.Error) {
		if sender := m.Header.Get(api.HeaderSender); sender != "" {
			return nil, api.Errorf(api.KindBadRequest, "it names the sender %s", sender)
		}
		return &kvpb.FeedResponse{}, nil
	})
	c := must.In(t).Get(Connect(within(t, patience), g.url("alice:alice")))
	defer c.Close()
	ctx := retry.WithPoll(t.Context(), retry.Poll{Wait: patience})
	must.OK(t, must.Err(c.RequestMsgWithContext(ctx, nats.NewMsg(api.SubjectFeed))))
}
