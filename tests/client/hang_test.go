package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// gate is a way to the server that can hang: its connections stay open, new ones
// are taken, and nothing passes, as with a process that is stopped.
type gate struct {
	url  string
	hung chan struct{}
	end  chan struct{}
	// held, if set before the gate hangs, gets what the client sent from then on, once the
	// client has closed the connection.
	held chan []byte
}

func newGate(b *bus) *gate {
	b.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.t.Fatal(err)
	}
	g := &gate{url: "nats://" + l.Addr().String(), hung: make(chan struct{}), end: make(chan struct{})}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", b.server.Addr().String())
			if err != nil {
				b.t.Error(err)
				return
			}
			wg.Go(func() { g.pass(out, in) })
			wg.Go(func() {
				if first := g.pass(in, out); first != nil && g.held != nil {
					rest, _ := io.ReadAll(in) // a reset ends it too
					g.held <- append(first, rest...)
				}
			})
			wg.Go(func() {
				<-g.end
				_, _ = in.Close(), out.Close()
			})
		}
	})
	b.t.Cleanup(func() {
		_ = l.Close()
		close(g.end)
		wg.Wait()
	})
	return g
}

// pass copies until the gate hangs, and returns what it has read and not passed on.
func (g *gate) pass(from, to net.Conn) []byte {
	part := make([]byte, 4096)
	for {
		n, err := from.Read(part)
		if err != nil {
			_ = to.Close()
			return nil
		}
		select {
		case <-g.hung:
			return part[:n]
		default:
			_, _ = to.Write(part[:n]) // where it fails, so does reading
		}
	}
}

func (g *gate) hang() { close(g.hung) }

// through connects by way of a gate, knowing of the server's own address.
func (b *bus) through(g *gate) *client.Client {
	b.t.Helper()
	c := connect.Client(b.t, g.url+","+b.server.ClientURL(), client.NATS(nats.DontRandomize()), client.GivenServersOnly())
	if url := c.Conn().ConnectedUrl(); url != g.url {
		b.t.Fatalf("connected to %s, want %s", url, g.url)
	}
	return c
}

// A server that hangs is left, whatever was sent to it: requests are answered on
// another connection, as the same writes.
func TestHungServerIsLeft(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{"small": 10, "more than the sockets take": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			b := newBus(t)
			b.serve("kv.put.>", func(_ int, m *nats.Msg) *nats.Msg { return ok(m) })
			g := newGate(b)
			c := b.through(g)
			if _, err := c.Put(deadline(t), "/a", nil); err != nil {
				t.Fatal(err)
			}
			g.hang()
			var wg sync.WaitGroup
			for range 16 {
				wg.Go(func() {
					if _, err := c.Put(deadline(t), "/a", make([]byte, size)); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
		})
	}
}

// What was under way when a server is left may have taken effect there.
func TestLeftServerLeavesTheOutcomeUnknown(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	arrived := make(chan struct{})
	b.serve("kv.put.>", func(n int, _ *nats.Msg) *nats.Msg {
		if n == 1 {
			close(arrived)
			return nil
		}
		return fails(api.KindUnavailable)
	})
	c := b.client()
	go func() {
		<-arrived
		_ = c.Conn().ForceReconnect()
	}()
	ctx, cancel := context.WithTimeout(deadline(t), time.Second)
	defer cancel()
	if _, err := c.Put(ctx, "/a", nil); !errors.Is(err, client.ErrTimeout) {
		t.Errorf("%v, want %v", err, client.ErrTimeout)
	}
}

// A connection that only listens leaves a server that hangs, too.
func TestQuietServerIsDoubted(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	g := newGate(b)
	c := b.through(g)
	for _, s := range []string{api.SubjectProgress, "kvwatch.a"} {
		if _, err := c.Conn().Subscribe(s, func(*nats.Msg) {}); err != nil {
			t.Fatal(err)
		}
	}
	moved := c.Conn().StatusChanged(nats.CONNECTED)
	g.hang()
	select {
	case <-moved:
	case <-deadline(t).Done():
		t.Fatal("it stays with the hung server")
	}
	if url := c.Conn().ConnectedUrl(); url == g.url {
		t.Fatalf("connected to %s again", url)
	}
}

// A server that answers pings is not left, however long requests take.
func TestSlowAnswersAreNoHang(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	b.serve("kv.put.>", func(n int, m *nats.Msg) *nats.Msg {
		if n < 4 {
			return nil
		}
		return ok(m)
	})
	c := b.through(newGate(b))
	if _, err := c.Put(deadline(t), "/a", nil); err != nil {
		t.Fatal(err)
	}
	if n := c.Conn().Stats().Reconnects; n != 0 {
		t.Errorf("it reconnected %d times", n)
	}
}

// A server that hangs is left while a slow answer is still waited for: it is not
// asked again.
func TestHungServerIsLeftMeanwhile(t *testing.T) {
	t.Parallel()
	b := newBus(t)
	b.serve("kv.range", func(int, *nats.Msg) *nats.Msg { return answers(&kvpb.RangeResponse{}) })
	g := newGate(b)
	g.held = make(chan []byte, 9)
	c := b.through(g)
	for range 2 {
		if _, err := c.Range(deadline(t), client.All()); err != nil {
			t.Fatal(err)
		}
		select {
		case <-g.hung:
		default:
			g.hang()
		}
	}
	if n := bytes.Count(<-g.held, []byte("PUB kv.range ")); n != 1 {
		t.Errorf("the hung server got %d requests, want 1", n)
	}
}

// A server that takes connections and says nothing holds up nobody who gives up.
func TestConnectToHungServer(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithCancel(deadline(t))
	go func() {
		if in, err := l.Accept(); err == nil {
			defer in.Close()
			cancel()
			<-t.Context().Done()
		}
	}()
	_, err = client.Connect(ctx, "nats://"+l.Addr().String(), client.NATS(nats.Timeout(patience)))
	if !errors.Is(err, context.Canceled) || !errors.Is(err, client.ErrUnavailable) {
		t.Errorf("%v", err)
	}
}
