package cluster

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/internal/testkit/idwindow"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// sendHeld sends a request, which may wait in the socket of a paused node. outcome waits for its reply, or for the end
// of the connection, and returns nil if it has succeeded.
func sendHeld(t *testing.T, nc *nats.Conn, m nats.Msg) (outcome func() error) {
	m.Reply = nc.NewInbox()
	replies := must.In(t).Get(nc.SubscribeSync(m.Reply))
	must.OK(t, nc.PublishMsg(&m))
	return func() error {
		reply, err := replies.NextMsgWithContext(bounded(t))
		if err != nil {
			return err
		}
		if e := api.ParseError(reply.Header, reply.Data); e != nil {
			return e
		}
		return nil
	}
}

// The first attempt of a write arrives after the store has forgotten the id of its repeat.
func TestLateCopiesAreRefused(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true, NatsKV: true})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	leader := c.Leader()
	paused := (leader + 1) % len(c.Nodes)
	cl, stock := c.ClientOf(leader), connect.NATS(t, c.URLs[leader])

	// The network holds the Go client's first attempt.
	attempts := make(chan []byte, 1)
	var holding atomic.Bool
	line := relay.StartFiltered(t, c.Nodes[leader].Flag("--listen"), relay.Link{}, relay.Filter{Pass: func(_ *relay.Conn, _ relay.Direction, frame []byte) bool {
		if !bytes.Contains(frame, []byte("first")) || holding.Swap(true) {
			return true
		}
		attempts <- frame
		return false
	}})
	distant := connect.Client(t, line.Address, client.GivenServersOnly())
	must.OK(t, must.Err(distant.Put(ctx, "/late/go", nil)))
	must.OK(t, must.Err(distant.Put(ctx, "/late/go", []byte("first"))))

	// A paused node holds those of a stock client, through both APIs.
	must.In(t).Get(must.In(t).Get(jetstream.New(stock)).CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "late"}))
	held := connect.NATS(t, c.URLs[paused], nats.NoReconnect())
	c.Nodes[paused].Signal(syscall.SIGSTOP)
	for _, subject := range []string{"kv.put.late.stock", "$KV.late.bucket"} {
		put := nats.Msg{Subject: subject, Header: nats.Header{api.HeaderMsgID: {"stock"}}, Data: []byte("first")}
		c.Until("the repeat", func(context.Context) bool { return sendHeld(t, stock, put)() == nil })
		must.OK(t, held.PublishMsg(&put))
	}

	keys := []string{"/late/go", "/late/stock", "/late/bucket"}
	for _, key := range keys {
		must.OK(t, must.Err(cl.Put(ctx, key, []byte("second"))))
	}
	must.OK(t, idwindow.Overflow(ctx, stock))

	c.Nodes[paused].Signal(syscall.SIGCONT)
	waittest.Until(t, "the paused node to close its connections", held.IsClosed)
	raw := must.In(t).Get(net.Dial("tcp", c.Nodes[leader].Flag("--listen")))
	defer raw.Close()
	must.OK(t, raw.SetDeadline(time.Now().Add(time.Minute)))
	frame := <-attempts
	inbox := strings.Fields(string(frame[bytes.Index(frame, []byte("HPUB")):]))[2]
	must.In(t).Get(fmt.Fprintf(raw, "CONNECT {\"headers\":true}\r\nSUB %s 1\r\n%s", inbox, frame))
	for in := bufio.NewReader(raw); !strings.HasPrefix(must.In(t).Get(in.ReadString('\n')), "HMSG"); {
		continue // until the reply
	}

	// Clients with an old floor and with none can write, and so can those of the paused node.
	for _, writer := range []*client.Client{distant, c.ClientOf(leader)} {
		must.OK(t, must.Err(writer.Put(ctx, "/late/after", nil)))
	}
	resumed := connect.NATS(t, c.URLs[paused])
	c.Until("a write at the resumed node", func(ctx context.Context) bool {
		reply, err := resumed.RequestMsgWithContext(ctx, &nats.Msg{Subject: "kv.put.late.after", Header: nats.Header{api.HeaderMsgID: {"after"}}})
		return err == nil && api.ParseError(reply.Header, reply.Data) == nil
	})
	for _, key := range keys {
		if kv := must.In(t).Get(cl.Get(ctx, key)); string(kv.Value) != "second" {
			t.Errorf("%s is %q again", key, kv.Value)
		}
	}
}

// Requests wait in the socket of a node that has missed a change of their user's password.
func TestOldPasswordAtAPausedNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{OwnUsers: true})
	leader := c.Leader()
	paused := (leader + 1) % len(c.Nodes)
	c.EnableUsers(harness.User("web", "old", "root")...)
	ctx, root := bounded(t), c.Operator(leader)
	var old *nats.Conn
	c.Until("a login", func(context.Context) bool {
		old, _ = nats.Connect(c.URLs[paused], nats.UserInfo("web", "old"), nats.NoReconnect())
		return old != nil
	})
	defer old.Close()

	c.Nodes[paused].Signal(syscall.SIGSTOP)
	must.OK(t, must.Err(root.ChangeUsers(ctx, client.SetLogin(&client.Login{Name: "web", Password: "new"}))))
	outcomes := map[string]func() error{}
	for _, subject := range []string{"kv.put.stolen", "kv.get.ready"} {
		outcomes[subject] = sendHeld(t, old, nats.Msg{Subject: subject, Header: nats.Header{stamp.Header: {"1-999999"}}})
	}
	c.Nodes[paused].Signal(syscall.SIGCONT)
	for subject, outcome := range outcomes {
		if outcome() == nil {
			t.Errorf("%s was served", subject)
		}
	}
	current := connect.Client(t, c.URLs[leader], client.NATS(nats.UserInfo("web", "new")))
	must.OK(t, must.Err(current.Put(ctx, "/own", nil)))
	if _, err := current.Get(ctx, "/stolen"); api.KindOf(err) != api.KindNotFound {
		t.Errorf("the key that the old password has put: %v", err)
	}
}
