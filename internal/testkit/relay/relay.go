// Package relay is a TCP proxy for tests. It gives the connections to one server a delay and a
// bandwidth in each direction, counts their bytes, and can cut them, silence them or drop frames.
//
// It needs no privileges, because it works on byte streams. So the kernel sees a fast connection:
// there is no slow start, connecting takes no time, and a sender's socket buffer fills at once.
package relay

import (
	"bufio"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Direction is Up or Down.
type Direction int

// The directions of a connection.
const (
	Up   Direction = iota // from the client to the server
	Down                  // from the server to the client
)

// Mbit is 1 Mbit/s in bytes per second.
const Mbit = 1_000_000 / 8

// Link is the speed of a relay. All connections share its bandwidth. Zero means no delay, or no limit.
type Link struct {
	RoundTrip                            time.Duration
	UpBytesPerSecond, DownBytesPerSecond int
}

// Filter inspects and drops traffic. Both functions are optional, and are called concurrently.
type Filter struct {
	// ReadFrame returns the next frame in a new slice. By default, a frame is whatever has arrived.
	ReadFrame func(*bufio.Reader) ([]byte, error)
	// Pass reports whether a frame is forwarded.
	Pass func(c *Conn, d Direction, frame []byte) bool
}

// Relay forwards connections to one server until the test ends.
type Relay struct {
	Address string // host:port, for clients

	filter    Filter
	delivered [2]atomic.Int64 // bytes, by direction

	mu        sync.Mutex
	link      Link
	busyUntil [2]time.Time // by direction: when the link has sent all that it was given
	cut       bool
	conns     []*Conn
}

// Start starts a relay to the server at host:port.
func Start(t testing.TB, server string, link Link) *Relay {
	t.Helper()
	return StartFiltered(t, server, link, Filter{})
}

// StartFiltered is Start with a filter.
func StartFiltered(t testing.TB, server string, link Link, filter Filter) *Relay {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	if filter.ReadFrame == nil {
		filter.ReadFrame = readAvailable
	}
	r := &Relay{Address: listener.Addr().String(), link: link, filter: filter}
	t.Cleanup(func() {
		listener.Close()
		r.SetCut(true)
	})
	go r.accept(listener, server)
	return r
}

func (r *Relay) accept(listener net.Listener, address string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", address)
		if err != nil {
			client.Close()
			continue
		}
		c := &Conn{relay: r, client: client, server: server}
		if !r.add(c) {
			c.Close()
			continue
		}
		go c.forward(Up, client, server)
		go c.forward(Down, server, client)
	}
}

// add registers a connection, unless the relay is cut.
func (r *Relay) add(c *Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.cut {
		r.conns = append(r.conns, c)
	}
	return !r.cut
}

func (r *Relay) remove(c *Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns = slices.DeleteFunc(r.conns, func(other *Conn) bool { return other == c })
}

// Conns returns the open connections, oldest first.
func (r *Relay) Conns() []*Conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.conns)
}

// Bytes returns how many bytes have crossed the link in one direction.
func (r *Relay) Bytes(d Direction) int64 { return r.delivered[d].Load() }

// SetLink changes the speed, also of open connections.
func (r *Relay) SetLink(link Link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.link = link
}

// SetCut closes all connections and refuses new ones, or accepts them again.
func (r *Relay) SetCut(cut bool) {
	r.mu.Lock()
	r.cut = cut
	r.mu.Unlock()
	if cut {
		for _, c := range r.Conns() {
			c.Close()
		}
	}
}

// Hang silences the open connections: they discard all data, and their clients do not learn that the
// server has closed them. New connections work.
func (r *Relay) Hang() {
	for _, c := range r.Conns() {
		c.hung.Store(true)
	}
}
