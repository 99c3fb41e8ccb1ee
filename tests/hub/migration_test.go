package hub

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

const migrationGuide = "../use/migrate-on-a-hub.md"

// TestMigrationGuide follows the guide on a hub of three servers, while a stream, another bucket and a slow service are in use.
func TestMigrationGuide(t *testing.T) {
	ctx := begin(t)
	natsCLI := harness.NATSCLI(t)
	nodeFlags := strings.Fields(blocks(t, page(t, migrationGuide, "--leaf-listen 10.0.0.1:7422", ""), "text")) // Doors sets that flag
	c := harness.Start(t, harness.Options{Doors: true, OwnUsers: true, NodeFlags: nodeFlags})
	h := hubtest.Start(t, hubtest.Options{})
	nc := connect.NATS(t, h.URL(hubtest.App), nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))
	js := must.In(t).Get(jetstream.New(nc))
	var config, sessions jetstream.KeyValue
	var orders jetstream.Stream
	persist(t, "the hub's streams", func(ctx context.Context) error {
		var errs [3]error
		config, errs[0] = js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "config", Replicas: 3})
		sessions, errs[1] = js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "sessions", Replicas: 3})
		orders, errs[2] = js.CreateStream(ctx, jetstream.StreamConfig{Name: "ORDERS", Subjects: []string{"orders"}, Replicas: 3, Duplicates: time.Hour})
		return errors.Join(errs[:]...)
	})
	setHost := func(host string) {
		persist(t, "a put", func(ctx context.Context) error { return must.Err(config.PutString(ctx, "host", host)) })
	}
	setHost("old")
	stopOrders := keepWriting(ctx, t, func(ctx context.Context, id string) error {
		return must.Err(js.Publish(ctx, "orders", nil, jetstream.WithMsgID(id)))
	})
	stopSessions := keepWriting(ctx, t, func(ctx context.Context, id string) error { return must.Err(sessions.Put(ctx, id, nil)) })
	service := startSlowService(t, h)

	text := page(t, migrationGuide, "10.0.0.1:7422", c.Leafs[0], "10.0.0.2:7422", c.Leafs[1], "10.0.0.3:7422", c.Leafs[2],
		"10.0.0.1:4222", c.URLs[0], "nats://app:PASSWORD@hub-1:4222", h.URL(hubtest.App, 0))
	commands := slices.DeleteFunc(strings.Split(blocks(t, text, "sh"), "\n"), func(line string) bool { return line == "" })
	next := func() string {
		words := strings.Fields(commands[0])
		commands = commands[1:]
		if words[0] == "nats" {
			return harness.Output(t, exec.CommandContext(ctx, natsCLI, words[1:]...))
		}
		return harness.Run(t, words[0], words[1:]...)
	}

	settings := next()
	for i := range h.Servers {
		h.Restart(i, settings)
		awaitRestarted(t, h, i)
	}
	if out := next(); !strings.Contains(out, "No Key-Value buckets") {
		t.Errorf("before the import, Kvorum's buckets are: %s", out)
	}
	service.pause(t, nc)
	report := make(chan error, 1)
	go func() { report <- must.Err(nc.RequestWithContext(ctx, "report", nil)) }()
	next()
	setHost("new")
	next()
	must.Equal(t, strings.TrimSpace(next()), "new")
	next()
	must.Equal(t, len(commands), 0)
	must.Equal(t, string(must.In(t).Get(c.Client().Get(ctx, "/config/host")).Value), "new")

	must.OK(t, <-report)
	must.Equal(t, service.nc.Stats().Reconnects, service.reconnects)
	for stream, written := range map[string]int{orders.CachedInfo().Config.Name: stopOrders(), "KV_sessions": stopSessions()} {
		persist(t, "the state of "+stream, func(ctx context.Context) error {
			s, err := js.Stream(ctx, stream)
			if err == nil {
				must.Equal(t, s.CachedInfo().State.Msgs, uint64(written))
			}
			return err
		})
	}
}

// attempt limits a request to JetStream, which does not answer during an election.
func attempt(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return try(ctx)
}

func persist(t *testing.T, what string, try func(context.Context) error) {
	t.Helper()
	waittest.Until(t, what, func() bool { return attempt(t.Context(), try) == nil })
}

// keepWriting writes with consecutive ids, each until it is acknowledged. stop returns their number.
func keepWriting(ctx context.Context, t *testing.T, write func(ctx context.Context, id string) error) (stop func() int) {
	stopping, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	written := 0
	running.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil && t.Context().Err() == nil; <-tick {
			if attempt(ctx, func(ctx context.Context) error { return write(ctx, fmt.Sprint(written)) }) != nil {
				continue
			}
			written++
			if stopping.Err() != nil {
				return
			}
		}
	})
	stop = func() int {
		cancel()
		running.Wait()
		return written
	}
	t.Cleanup(func() { stop() })
	return stop
}

// awaitRestarted waits until a server reaches Kvorum, JetStream has a leader, and all replicas of its streams have caught up.
func awaitRestarted(t *testing.T, h *hubtest.Hub, server int) {
	t.Helper()
	nc := h.Conn(hubtest.App, server, nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))
	js := must.In(t).Get(jetstream.New(nc))
	persist(t, "the link", func(ctx context.Context) error { return must.Err(nc.RequestWithContext(ctx, "kv.status", nil)) })
	persist(t, "JetStream's leader", func(ctx context.Context) error {
		return must.Err(js.CreateConsumer(ctx, "ORDERS", jetstream.ConsumerConfig{}))
	})
	for _, name := range []string{"ORDERS", "KV_config", "KV_sessions"} {
		persist(t, "the replicas of "+name, func(ctx context.Context) error {
			s, err := js.Stream(ctx, name)
			if err != nil {
				return err
			}
			cluster := s.CachedInfo().Cluster
			if cluster.Leader == "" || slices.ContainsFunc(cluster.Replicas, func(p *jetstream.PeerInfo) bool { return !p.Current }) {
				return errors.New("a replica is behind")
			}
			return nil
		})
	}
}

// slowService answers requests on the subject "report". While it is paused, it does not answer pings either, like a program whose
// event loop is blocked.
type slowService struct {
	nc         *nats.Conn
	busy       sync.RWMutex
	reconnects uint64 // at the start of the pause
}

func startSlowService(t *testing.T, h *hubtest.Hub) *slowService {
	s := &slowService{}
	s.nc = connect.NATS(t, h.URL(hubtest.App), nats.SetCustomDialer(s), nats.MaxReconnects(-1), nats.ReconnectWait(100*time.Millisecond))
	must.In(t).Get(s.nc.Subscribe("report", func(m *nats.Msg) { _ = m.Respond(nil) }))
	return s
}

// pause makes the service busy for 8 s, once it has answered a request of the client.
func (s *slowService) pause(t *testing.T, client *nats.Conn) {
	persist(t, "the service", func(ctx context.Context) error { return must.Err(client.RequestWithContext(ctx, "report", nil)) })
	s.reconnects = s.nc.Stats().Reconnects
	s.busy.Lock()
	time.AfterFunc(8*time.Second, s.busy.Unlock)
}

// Dial implements nats.CustomDialer.
func (s *slowService) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	return pausedConn{conn, &s.busy}, err
}

type pausedConn struct {
	net.Conn
	busy *sync.RWMutex
}

func (c pausedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.busy.RLock()
	defer c.busy.RUnlock()
	return n, err
}
