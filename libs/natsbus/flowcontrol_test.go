package natsbus

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

func TestFlowWindow(t *testing.T) {
	b := startClient(t, users("7").config("a"))
	conn := b.server.srv.GetClient(must.Get(dial(t, b, as("7")).GetClientID()))
	type step struct {
		elapsed       time.Duration
		sent, replies int64
		paused        bool
	}
	const ms = time.Millisecond
	for name, steps := range map[string][]step{
		"answered":                {{ms, 3 * flowWindow, 3 * flowWindow, false}, {ms, flowWindow, 0, false}},
		"resumes at half":         {{ms, flowWindow + 1, 0, true}, {ms, 0, flowWindow / 2, true}, {ms, 0, 1, false}},
		"slow":                    {{time.Minute, 2 * flowWindow, 0, false}, {ms, 1, 0, false}},
		"earlier events":          {{ms, 0, 9 * flowWindow, false}, {ms, flowWindow + 1, 0, true}},
		"no replies":              {{ms, 9 * flowWindow, 0, true}, {flowPatience - ms, 0, 3, true}, {ms, 0, 0, false}, {ms, flowWindow, 0, false}},
		"replies to a long queue": {{ms, 9 * flowWindow, 0, true}, {flowPatience, 0, flowWindow, true}, {flowPatience, 0, 0, false}},
	} {
		var received, delivered int64
		w := &flow{conn: conn, count: func() (int64, int64) { return received, delivered }}
		for i, s := range steps {
			received, delivered = received+s.sent, delivered+s.replies
			if paused := w.update(s.elapsed); paused != s.paused {
				t.Errorf("%s, step %d: paused is %v", name, i, paused)
			}
		}
		w.paused.Store(false)
	}
}

func TestOnlyTheFloodIsPaused(t *testing.T) {
	b := startClient(t, users("7").config("a"))
	flood, quiet := dial(t, b, as("7")), dial(t, b, as("7"))
	f := &flowControl{srv: b.server.srv, shares: &b.logins.shares}
	count := natsx.ClientMessages(b.server.srv)
	before := count()
	publish := func(n int) {
		for range n {
			must.OK(t, flood.Publish("kv.put.a", nil))
		}
		before += int64(n)
		mustEventually(t, "the server counts the messages", func() bool { return count() >= before })
	}
	publish(flowWindow) // before the first inspection
	f.inspect(time.Millisecond, flowWindow)
	publish(100)
	if !f.inspect(time.Millisecond, 100) || !f.flows[must.Get(flood.GetClientID())].paused.Load() || f.flows[must.Get(quiet.GetClientID())].paused.Load() {
		t.Error("the flood is not paused, or the quiet connection is")
	}
	if f.inspect(flowPatience, 0) {
		t.Error("it stays paused without replies")
	}
	must.OK(t, flood.FlushTimeout(patience))
}

// No connection stays paused after the flood, whatever stalls of the process and jumps of the clock
// fall between the steps.
func TestNoFlowIsForgottenWhilePaused(t *testing.T) {
	b := startClient(t, users("7").config("a"))
	id := must.Get(dial(t, b, as("7")).GetClientID())
	random, paused := rand.New(rand.NewPCG(1, 66)), 0
	for range 200 {
		var received, delivered int64
		w := &flow{conn: b.server.srv.GetClient(id), count: func() (int64, int64) { return received, delivered }}
		f := &flowControl{srv: b.server.srv, shares: &b.logins.shares, flows: map[uint64]*flow{id: w}, linger: flowLinger}
		for step := 0; f.flows[id] == w; step++ {
			elapsed := []time.Duration{0, flowPoll, flowPoll, flowPatience, 1300 * time.Millisecond, time.Hour}[random.IntN(6)]
			if step < 8 && !w.paused.Load() {
				received += random.Int64N(3 * flowWindow)
			}
			delivered += random.Int64N((received-delivered)/4 + 1)
			f.step(elapsed, received)
			if w.paused.Load() {
				paused++
			}
		}
		if w.paused.Load() {
			t.Fatal("a paused connection was forgotten")
		}
	}
	if paused == 0 {
		t.Error("no connection was ever paused")
	}
}

func TestPauseReading(t *testing.T) {
	b := startClient(t, users("7").config("a"))
	nc, other := dial(t, b, as("7")), dial(t, b, as("7"))
	id := must.Get(nc.GetClientID())
	var conn server.ClientAuthentication = b.server.srv.GetClient(id)
	// pause returns once it is in effect, which takes a read.
	pause := func(wait func() bool) {
		held := make(chan struct{})
		signal := sync.OnceFunc(func() { close(held) })
		go natsx.PauseReading(conn, func() bool { signal(); return wait() })
		mustEventually(t, "the pause", func() bool {
			must.OK(t, nc.Publish("kv.put.a", nil))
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
	sub := must.Get(nc.SubscribeSync("kvwatch.paused"))
	for range 100 {
		must.OK(t, other.FlushTimeout(patience))
	}
	if b.Interest(sub.Subject) {
		t.Error("the server reads a paused connection")
	}
	close(resume)
	mustEventually(t, "the server reads again", func() bool { return b.Interest(sub.Subject) })

	pause(func() bool { return true })
	must.OK(t, b.server.srv.DisconnectClientByID(id))
	mustEventually(t, "the paused connection closes", func() bool { return b.server.srv.GetClient(id) == nil })
}
