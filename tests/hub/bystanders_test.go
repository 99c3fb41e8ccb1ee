package hub

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/time/rate"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

const (
	largeSubject, largeBytes = "kvwatch.large", 1_000_000
	// slowBytesPerSecond is what the slow subscribers read together.
	slowBytesPerSecond = 20_000_000
)

// One large value goes to far more subscribers than the leader has memory for. Other clients notice nothing, and in the end every
// subscriber has the value.
func TestSlowSubscribersCostOnlyThemselves(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Setenv("GOMEMLIMIT", "192MiB") // as in a container of 256 MiB
	ctx := waittest.Context(t)
	c := harness.Start(t, harness.Options{Fanouts: 1, Doors: true, OwnUsers: true})
	h := hubtest.Start(t, hubtest.Options{Stores: []hubtest.Store{{Cluster: c}}, Servers: 1, Config: steady})
	var bystanders []*bystander
	for i, url := range c.URLs {
		bystanders = append(bystanders, newBystander(ctx, t, url, "bystander"+strconv.Itoa(i)))
	}

	congested, relieve := context.WithCancel(ctx)
	defer relieve()
	prompt := func(int) {}
	line := rate.NewLimiter(slowBytesPerSecond, largeBytes)
	slow := func(bytes int) { _ = line.WaitN(congested, bytes) } // it fails at once when the congestion is over
	paused := func(int) { <-congested.Done() }
	leader, all := c.Leader(), new(followers)
	all.add(t, c.URLs[leader], 400, slow)
	for _, url := range append([]string{h.URL(hubtest.App)}, c.URLs...) {
		for _, pace := range []func(int){prompt, slow, paused} {
			all.add(t, url, 3, pace)
		}
	}
	greedy := connect.NATS(t, c.URLs[leader], nats.SetCustomDialer(pacedDialer(paused)))
	for range 1000 {
		must.In(t).Get(greedy.SubscribeSync("kvwatch.copies"))
	}
	must.OK(t, greedy.Flush())

	writer := c.ClientOf(leader)
	must.In(t).Get(writer.Put(ctx, "/large", make([]byte, largeBytes)))
	must.In(t).Get(writer.Put(ctx, "/copies", make([]byte, largeBytes/10)))
	// The congestion lasts beyond the time for which events wait, so that closed subscribers return during it.
	for range 8 {
		wait.Sleep(ctx, 500*time.Millisecond)
		all.sendHeartbeats()
		for _, b := range bystanders {
			b.work(ctx, t)
		}
	}
	relieve()
	waittest.Until(t, "every subscriber to have the value", func() bool { return int(all.complete.Load()) == len(all.conns) })
	c.Nodes[leader].AwaitLog("connections of slow subscribers")
	for _, b := range bystanders {
		b.work(ctx, t)
		b.expectEvents(ctx, t)
	}
}

// bystander is a client that holds a lock and subscribes to a small key. It does not reconnect.
type bystander struct {
	name    string
	conn    *nats.Conn
	client  *client.Client
	session *client.Session
	lock    *client.Mutex
	events  *nats.Subscription
	puts    int
}

func newBystander(ctx context.Context, t *testing.T, url, name string) *bystander {
	b := &bystander{name: name, conn: connect.NATS(t, url, nats.NoReconnect())}
	b.events = must.In(t).Get(b.conn.SubscribeSync("kvwatch." + name))
	b.client = client.New(b.conn)
	t.Cleanup(b.client.Close)
	b.session = must.In(t).Get(b.client.NewSession(ctx, client.SessionTTL(client.DefaultTimeout)))
	b.lock = client.NewMutex(b.session, "/locks/"+name)
	must.In(t).Get(b.lock.Lock(ctx))
	return b
}

// work makes a put and renews the lease, each within the client's default timeout, and checks that the lock is still held.
func (b *bystander) work(ctx context.Context, t *testing.T) {
	ctx, cancel := context.WithTimeout(ctx, client.DefaultTimeout)
	defer cancel()
	must.OK(t, must.Err(b.client.Put(ctx, "/"+b.name, []byte(strconv.Itoa(b.puts)))))
	b.puts++
	must.OK(t, must.Err(b.client.KeepAlive(ctx, b.session.Lease())))
	must.OK(t, b.session.Err())
	must.OK(t, b.lock.Err())
}

func (b *bystander) expectEvents(ctx context.Context, t *testing.T) {
	for i := range b.puts {
		must.Equal(t, string(must.In(t).Get(b.events.NextMsgWithContext(ctx)).Data), strconv.Itoa(i))
	}
}

// followers are the subscribers of the large key. Each gets the key after a reconnect, as the protocol says.
type followers struct {
	conns    []*nats.Conn
	complete atomic.Int64
}

func (f *followers) add(t *testing.T, url string, count int, pace func(bytes int)) {
	for range count {
		inbox := nats.NewInbox()
		get := func(nc *nats.Conn) { _ = nc.PublishRequest("kv.get.large", inbox, nil) } // the next reconnect repeats it
		nc := connect.NATS(t, url, nats.SetCustomDialer(pacedDialer(pace)), nats.IgnoreDiscoveredServers(), nats.MaxReconnects(-1),
			nats.ReconnectWait(200*time.Millisecond), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}),
			nats.ReconnectHandler(get))
		complete := sync.OnceFunc(func() { f.complete.Add(1) })
		for _, subject := range []string{largeSubject, inbox} {
			must.In(t).Get(nc.Subscribe(subject, func(m *nats.Msg) {
				if len(m.Data) == largeBytes {
					complete()
				} else {
					get(nc) // the node was overloaded
				}
			}))
		}
		must.In(t).Get(nc.Subscribe("_INBOX.beat."+strconv.Itoa(len(f.conns)), func(*nats.Msg) {}))
		must.OK(t, nc.Flush())
		f.conns = append(f.conns, nc)
	}
}

// sendHeartbeats makes every subscriber put a key, so that the node has replies for them.
func (f *followers) sendHeartbeats() {
	for i, nc := range f.conns {
		_ = nc.PublishRequest(fmt.Sprintf("kv.put.beat.%d", i), fmt.Sprintf("_INBOX.beat.%d", i), nil) // it may be reconnecting
	}
}

// pacedDialer makes connections that call it after each large read.
type pacedDialer func(bytes int)

func (pace pacedDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	// Otherwise the kernel would read the whole value for the subscriber.
	return &pacedConn{conn, pace}, conn.(*net.TCPConn).SetReadBuffer(64 << 10)
}

type pacedConn struct {
	net.Conn
	pace pacedDialer
}

func (c *pacedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 4096 {
		c.pace(n)
	}
	return n, err
}
