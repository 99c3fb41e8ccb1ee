package client

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// patience ends a test that hangs. Nothing waits for it otherwise.
const patience = 3 * time.Minute

// bus is a NATS server with a connection for the fakes.
type bus struct {
	t      *testing.T
	server *server.Server
	user   string // for clients, as in a URL
	nc     *nats.Conn
}

func newBus(t *testing.T) *bus {
	t.Helper()
	s := natstest.Start(t, &server.Options{MaxPayload: api.MaxPayloadBytes})
	nc := connect.NATS(t, s.ClientURL())
	return &bus{t: t, server: s, nc: nc}
}

// client connects a client.
func (b *bus) client(opts ...client.Option) *client.Client {
	b.t.Helper()
	return connect.Client(b.t, "nats://"+b.user+b.server.Addr().String(), opts...)
}

// cut breaks the client's connection from the server's side.
func (b *bus) cut(c *client.Client) {
	b.t.Helper()
	id, err := c.Conn().GetClientID()
	if err != nil {
		b.t.Fatal(err)
	}
	if err := b.server.DisconnectClientByID(id); err != nil {
		b.t.Fatal(err)
	}
}

// calls are the requests that came on a subject.
type calls struct {
	mu   sync.Mutex
	list []*nats.Msg
}

func (c *calls) add(m *nats.Msg) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = append(c.list, m)
	return len(c.list)
}

func (c *calls) all() []*nats.Msg {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]*nats.Msg(nil), c.list...)
}

// serve answers the requests on a subject; n counts them from 1. A nil answer is
// none.
func (b *bus) serve(subject string, answer func(n int, m *nats.Msg) *nats.Msg) *calls {
	b.t.Helper()
	c := new(calls)
	_, err := b.nc.Subscribe(subject, func(m *nats.Msg) {
		if a := answer(c.add(m), m); a != nil {
			a.Subject = m.Reply
			_ = b.nc.PublishMsg(a)
		}
	})
	if err == nil {
		err = b.nc.Flush()
	}
	if err != nil {
		b.t.Fatal(err)
	}
	return c
}

func fails(k api.Kind) *nats.Msg { return failsWith(api.Errorf(k, "as the test wants it")) }

func failsWith(e *api.Error) *nats.Msg {
	return &nats.Msg{Header: nats.Header(e.Header()), Data: e.Body()}
}

func answers(m proto.Message) *nats.Msg {
	data, err := proto.Marshal(m)
	if err != nil {
		panic(err)
	}
	return &nats.Msg{Header: nats.Header{api.HeaderContentType: {api.ContentProtobuf}}, Data: data}
}

func reads[M proto.Message](t *testing.T, m *nats.Msg, into M) M {
	t.Helper()
	if got := m.Header.Get(api.HeaderContentType); got != api.ContentProtobuf {
		t.Errorf("%s: content type %q", m.Subject, got)
	}
	if err := proto.Unmarshal(m.Data, into); err != nil {
		t.Errorf("%s: %v", m.Subject, err)
	}
	return into
}

func headers(pairs ...any) nats.Header {
	h := nats.Header{}
	for i := 0; i < len(pairs); i += 2 {
		h.Set(pairs[i].(string), fmt.Sprint(pairs[i+1]))
	}
	return h
}

var deadline = waittest.Context
