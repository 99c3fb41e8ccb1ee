package connections

import (
	"math"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// bus is a server whose controller takes a step only when a test asks for one.
type bus struct{ flowController }

// Check implements server.Authentication.
func (b *bus) Check(c server.ClientAuthentication) bool {
	natsx.InterceptReads(c, func(natsx.Partial) int { return math.MaxInt })
	return b.owners.Admit(b.srv, c, Owner{User: c.GetOpts().Username}, Ordinary, 1000)
}

func start(t *testing.T, inboxShare int) *bus {
	b := &bus{flowController{owners: new(Owners), subscriptionsMax: 1 << 20, inboxShare: inboxShare}}
	b.srv = must.In(t).Get(server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, CustomClientAuthentication: b}))
	b.srv.Start()
	t.Cleanup(b.srv.Shutdown)
	if !b.srv.ReadyForConnections(waittest.Timeout) {
		t.Fatal("the server does not start")
	}
	return b
}

// dial returns both ends of a new connection.
func (b *bus) dial(t *testing.T, user string, opts ...nats.Option) (*nats.Conn, *ownedConnection) {
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	nc := must.In(t).Get(nats.Connect(b.srv.ClientURL(), append(opts, quiet, nats.UserInfo(user, ""), nats.Timeout(waittest.Timeout))...))
	t.Cleanup(nc.Close)
	b.owners.mu.Lock()
	defer b.owners.mu.Unlock()
	return nc, b.owners.connections[must.In(t).Get(nc.GetClientID())]
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	if !wait.Until(waittest.Context(t), ok) {
		t.Fatal("timed out waiting for " + what)
	}
}

func TestWindow(t *testing.T) {
	type step struct {
		elapsed       time.Duration
		sent, replies int64
		full          bool
	}
	const ms, n = time.Millisecond, windowMessages
	for name, steps := range map[string][]step{
		"answered":        {{ms, 3 * n, 3 * n, false}, {ms, n, 0, false}},
		"resumes at half": {{ms, n + 1, 0, true}, {ms, 0, n / 2, true}, {ms, 0, 1, false}},
		"slow":            {{time.Minute, 2 * n, 0, false}, {ms, 1, 0, false}},
		"earlier events":  {{ms, 0, 9 * n, false}, {ms, n + 1, 0, true}},
		"no replies":      {{ms, 9 * n, 0, true}, {windowPatience - ms, 0, 3, true}, {ms, 0, 0, false}, {ms, n, 0, false}},
		"late replies": {
			{ms, 2 * n, 0, true}, {windowPatience, 0, 0, false}, {ms, 0, 2 * n, false},
			{ms, 2 * n, 0, true}, {windowPatience, 0, 0, true}, {ms, 0, 2 * n, false},
			{ms, 2 * n, 0, true}, {time.Minute, 0, 0, false}, {ms, 2 * n, 0, true}, {windowPatience, 0, 0, false},
		},
		"replies to a long queue": {{ms, 9 * n, 0, true}, {windowPatience, 0, n, true}, {windowPatience, 0, 0, false}},
	} {
		var w routeWindow
		for i, s := range steps {
			w.update(windowTraffic{elapsed: s.elapsed, sent: s.sent, replies: s.replies, fast: fast(s.sent, s.elapsed)})
			if w.full != s.full {
				t.Errorf("%s, step %d: full is %v", name, i, w.full)
			}
		}
	}
}

func TestOnlyTheFloodIsPaused(t *testing.T) {
	b := start(t, 1000)
	nc, flood := b.dial(t, "7")
	_, quiet := b.dial(t, "7")
	const sent = windowMessages + 1
	for range sent {
		must.OK(t, nc.Publish("kv.put.a", nil))
	}
	// A flush would not do: the server answers a PING before it counts the messages of the same read.
	eventually(t, "the server to count the messages", func() bool {
		received, _, _ := flood.count()
		return received == sent
	})
	if !b.step(time.Millisecond, sent) || !flood.paused.Load() || quiet.paused.Load() {
		t.Error("the flood is not paused, or the quiet connection is")
	}
	b.step(windowPatience, 0)
	if flood.paused.Load() {
		t.Error("it stays paused without replies")
	}
	must.OK(t, nc.FlushTimeout(waittest.Timeout))
}

// The messages of steps without an inspection do not make a slow connection look fast.
func TestSlowPublisherIsNotPaused(t *testing.T) {
	b := start(t, 1000)
	_, conn := b.dial(t, "7")
	var received int64
	conn.count = func() (int64, int64, int) { return received, 0, 0 }
	for received < 4*windowMessages {
		received += 100
		b.step(flowPollMax, 100)
		if conn.paused.Load() {
			t.Fatalf("paused after %d messages", received)
		}
	}
	if conn.received < 2*windowMessages {
		t.Errorf("the last inspection was after %d messages", conn.received)
	}
}

// No connection stays paused after a flood, whatever stalls of the process and jumps of the clock
// fall between the steps.
func TestEveryPauseEnds(t *testing.T) {
	b := start(t, 1000)
	_, conn := b.dial(t, "7")
	var received, delivered int64
	conn.count = func() (int64, int64, int) { return received, delivered, 0 }
	random, paused := rand.New(rand.NewPCG(1, 66)), 0
	for range 200 {
		for range 8 {
			elapsed := []time.Duration{0, flowPollMin, flowPollMin, windowPatience, 1300 * time.Millisecond, time.Hour}[random.IntN(6)]
			var sent int64
			if !conn.paused.Load() {
				sent = random.Int64N(3 * windowMessages)
			}
			received += sent
			delivered += random.Int64N((received-delivered)/4 + 1)
			b.step(elapsed, sent)
		}
		if conn.paused.Load() {
			paused++
		}
		for range 2 * (windowPatience << conn.window.doublings) / flowPollMax {
			b.step(flowPollMax, 0)
		}
		if conn.paused.Load() {
			t.Fatal("a connection stays paused on a quiet server")
		}
	}
	if paused == 0 {
		t.Error("no connection was ever paused")
	}
}

func TestPauseReading(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // the pause must begin without an idle processor
	b := start(t, 1000)
	nc, conn := b.dial(t, "7")
	other, _ := b.dial(t, "7")
	// pause returns once it is in effect, which takes a read.
	pause := func(hold func() bool) {
		held := make(chan struct{})
		signal := sync.OnceFunc(func() { close(held) })
		go natsx.PauseReading(conn.client, func() bool { signal(); return hold() })
		count := natsx.Counters(conn.client)
		before, _, _ := count()
		eventually(t, "the pause", func() bool {
			must.OK(t, nc.Publish("kv.put.a", nil))
			if received, _, _ := count(); received > before+100 {
				t.Fatal("the server keeps reading")
			}
			select {
			case <-held:
				return true
			default:
				return false
			}
		})
	}
	resume := make(chan struct{})
	pause(func() bool { <-resume; return false })
	sub := must.In(t).Get(nc.SubscribeSync("kvwatch.paused"))
	subscribed := func() bool { return b.srv.GlobalAccount().SubscriptionInterest(sub.Subject) }
	for range 100 {
		must.OK(t, other.FlushTimeout(waittest.Timeout))
	}
	if subscribed() {
		t.Error("the server reads a paused connection")
	}
	close(resume)
	eventually(t, "the server reads again", subscribed)

	pause(func() bool { return true })
	id := conn.client.GetID()
	must.OK(t, b.srv.DisconnectClientByID(id))
	eventually(t, "the paused connection closes", func() bool { return b.srv.GetClient(id) == nil })
}
