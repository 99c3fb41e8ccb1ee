// Package hub tests Kvorum behind stock NATS servers that run the output of kvorum nats-config.
package hub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

func TestMain(m *testing.M) { harness.Main(m) }

const patience = 3 * time.Minute

func begin(t *testing.T) context.Context {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	return waittest.Context(t)
}

// steady keeps a loaded machine from closing connections, in tests that count messages or links.
const steady = `leafnodes { ping_interval: "2m" }`

// appClient connects to one server of the hub, in the importing account.
func appClient(t *testing.T, h *hubtest.Hub, server int, prefix string, opts ...nats.Option) *client.Client {
	c := client.New(h.Conn(hubtest.App, server, opts...), client.SubjectPrefix(prefix))
	t.Cleanup(c.Close)
	return c
}

// request repeats a request until it gets a reply that is not a temporary error.
func request(ctx context.Context, t *testing.T, nc *nats.Conn, subject, body string, header ...string) *nats.Msg {
	t.Helper()
	m := nats.NewMsg(subject)
	m.Data = []byte(body)
	for pair := range slices.Chunk(header, 2) {
		m.Header.Set(pair[0], pair[1])
	}
	for tick := time.Tick(50 * time.Millisecond); ; <-tick {
		reply, err := nc.RequestMsg(m, 5*time.Second)
		if err == nil {
			e := api.ParseError(reply.Header, reply.Data)
			if e == nil || !e.Kind.Retryable() {
				return reply
			}
			err = e
		}
		if ctx.Err() != nil {
			t.Fatalf("%.80s: %v", subject, err)
		}
	}
}

// In both modes, every server of the hub passes each request and each event once, for clients with
// their own inbox prefix, beside the hub's own JetStream. The link's user may see only some keys.
func TestNATSConfig(t *testing.T) {
	for name, prefix := range map[string]string{"accounts": "", "operator": "eu.config"} {
		t.Run(name, func(t *testing.T) {
			ctx := begin(t)
			c := harness.Start(t, harness.Options{Fanouts: 1, Doors: true, OwnUsers: true})
			operator := c.Operator(0)
			c.EnableUsers(client.AddUser(&client.Login{Name: "hub", Password: "p@ss"}), client.AddRole("app"),
				client.GrantSpan("app", client.MayReadWrite, client.Prefix("/app/")), client.GrantRole("hub", "app"))
			h := hubtest.Start(t, hubtest.Options{
				Stores: []hubtest.Store{{Cluster: c, Prefix: prefix, Login: "hub:p%40ss", Flags: keepJetStream}}, Operator: name == "operator", Config: steady,
			})
			var clients []*client.Client
			for i := range h.Servers {
				clients = append(clients, appClient(t, h, i, prefix, nats.CustomInboxPrefix("replies.billing")))
			}
			onceEach(ctx, t, clients, operator)
			if _, err := clients[0].Put(ctx, "/other", nil); api.KindOf(err) != api.KindPermissionDenied {
				t.Errorf("a put beyond the link's rights: %v", err)
			}
			if _, err := h.Conn(hubtest.Other, 0).Request(clients[0].Subject("kv.get.app.n"), nil, patience); !errors.Is(err, nats.ErrNoResponders) {
				t.Errorf("an account without imports: %v", err)
			}
			if prefix != "" {
				request(ctx, t, clients[0].Conn(), prefix+".$SRV.PING.kvorum-node", "")
			}
			request(ctx, t, h.Conn(hubtest.Link(0), 1, nats.CustomInboxPrefix("mine")), "kv.get.app.n", "")
			ownJetStream(t, c, clients[0].Conn())
		})
	}
}

// onceEach checks that writes without an id are applied once, and that plain subscribers get just
// the events that their link may see, also while a client tries to forge some.
func onceEach(ctx context.Context, t *testing.T, clients []*client.Client, operator *client.Client) {
	var subs []*nats.Subscription
	for _, c := range clients {
		sub, err := c.Conn().SubscribeSync(c.Subject("kvwatch.>"))
		must.OK(t, err)
		subs = append(subs, sub)
		for ready := false; !ready; { // the subscription has to reach the fan-out
			_, err := c.Put(ctx, "/app/ready", nil)
			must.OK(t, err)
			_, err = sub.NextMsg(200 * time.Millisecond)
			ready = err == nil
		}
	}
	var want []string
	for i, c := range clients {
		nc := c.Conn()
		must.OK(t, nc.Publish(c.Subject("kvwatch.app.forged"), nil))
		must.OK(t, nc.PublishRequest(c.Subject("kv.get.app.ready"), c.Subject("kvwatch.app.forged"), nil))
		must.OK(t, nc.PublishRequest(c.Subject("kv.get.app.ready"), c.Subject("kv.put.app.forged"), nil))
		_, err := operator.Put(ctx, "/other", nil)
		must.OK(t, err)
		for done := false; !done; {
			reply, err := nc.Request(c.Subject("kv.put.app.n"), nil, patience)
			must.OK(t, err)
			e := api.ParseError(reply.Header, reply.Data)
			done = e == nil
			if !done && e.Kind != api.KindNoLeader {
				t.Fatal(e)
			}
		}
		want = append(want, fmt.Sprint("app.n ", i+1))
	}
	_, err := operator.Put(ctx, "/app/end", nil)
	must.OK(t, err)
	for i, sub := range subs {
		var got []string
		for last := ""; ; {
			m, err := sub.NextMsgWithContext(ctx)
			must.OK(t, err)
			key := strings.TrimPrefix(m.Subject, clients[i].Subject("kvwatch."))
			if key == "app.end" {
				break
			}
			if key == "app.ready" {
				continue
			}
			// A new epoch of the fan-out may repeat events.
			if event, epoch := key+" "+m.Header.Get(api.HeaderVersion), m.Header.Get(api.HeaderEpoch); epoch == last || !slices.Contains(got, event) {
				got, last = append(got, event), epoch
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("a subscriber at server %d got %q, want %q", i+1, got, want)
		}
	}
}

func ownJetStream(t *testing.T, c *harness.Cluster, nc *nats.Conn) {
	js, err := jetstream.New(nc)
	must.OK(t, err)
	c.Until("the hub's own bucket", func(ctx context.Context) bool { // JetStream elects a leader first
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		bucket, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "own"})
		if err == nil {
			_, err = bucket.Put(ctx, "k", nil)
		}
		return err == nil
	})
}

// A hub server leaves a hung node, which takes six minutes with NATS's default pings, and its
// watches miss nothing.
func TestHungNode(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Fanouts: 1, Doors: true})
	h := hubtest.Start(t, hubtest.Options{Stores: []hubtest.Store{{Cluster: c}}, Servers: 1})
	app := appClient(t, h, 0, "")
	w, err := app.Watch(ctx, client.Key("/k"))
	must.OK(t, err)
	linked := request(ctx, t, app.Conn(), "kv.get.ready", "").Header.Get(api.HeaderNode)
	c.Nodes[slices.IndexFunc(c.Nodes, func(p *harness.Process) bool { return p.Name == linked })].Signal(syscall.SIGSTOP)
	began := time.Now()
	put, err := app.Put(ctx, "/k", []byte("v"))
	must.OK(t, err)
	t.Logf("the put took %v", time.Since(began))
	r, err := w.Next(ctx)
	must.OK(t, err)
	if r.Revision != put.Revision || put.KV.Version != 1 {
		t.Errorf("the watch got revision %d; the put made version %d at %d", r.Revision, put.KV.Version, put.Revision)
	}
}
