package natsx

import (
	"crypto/tls"
	"net"
	"reflect"
	"slices"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// Partial is the message of which the server has read only the beginning. It may be used only in the
// callback of InterceptReads.
type Partial struct{ buffer, subject, reply *[]byte }

// Failed reports whether the last read has failed, in which case there is no message.
func (p Partial) Failed() bool { return p.reply == nil }

// Reply returns the message's reply subject, if it has one.
func (p Partial) Reply() string { return string(*p.reply) }

// Subject returns the subject of the message.
func (p Partial) Subject() []byte { return *p.subject }

// Size returns about the size of the whole message, or 0 if there is none.
func (p Partial) Size() int { return cap(*p.buffer) }

// ID identifies a message of more than a few kilobytes by the address of its buffer. So the ID differs from any earlier ID that
// the caller still holds. It is nil if there is no message. A call of the method Without changes the ID.
func (p Partial) ID() *byte {
	if p.Size() == 0 {
		return nil
	}
	return &(*p.buffer)[:1][0]
}

// Without calls wait, and meanwhile releases the memory that the server has already allocated for the rest of the message.
func (p Partial) Without(wait func()) {
	size := p.Size()
	*p.buffer = slices.Clone(*p.buffer)
	wait()
	*p.buffer = append(make([]byte, 0, size), *p.buffer...)
}

// interceptedConn wraps a socket for InterceptReads. It embeds *net.TCPConn instead of net.Conn, so that vectored writes and
// access to the file descriptor keep working.
type interceptedConn struct {
	*net.TCPConn
	partial Partial
	before  func(Partial) (bytesMax int)
	gate    sync.Mutex // PauseReading holds gate to block the next Read
}

func (c *interceptedConn) Read(b []byte) (int, error) {
	bytesMax := c.before(c.partial)
	c.gate.Lock()
	b = b[:min(len(b), bytesMax)]
	c.gate.Unlock()
	n, err := c.TCPConn.Read(b)
	if err != nil {
		c.before(Partial{buffer: new([]byte)})
	}
	return n, err
}

// InterceptReads makes the server call the function before ahead of each read from a connection's socket. That function returns
// the maximum size of the read. It is also called after a failed read, with a Partial whose Failed method returns true.
// InterceptReads must be called during the connection's login.
//
// InterceptReads replaces the socket below the TLS layer, because the server recognizes TLS by the type of the connection. It
// does nothing if the server is writing to the socket, which a client can cause only by a PING before its CONNECT. It also does
// nothing if Verify has found that reads cannot be intercepted.
func InterceptReads(c server.ClientAuthentication, before func(Partial) (bytesMax int)) {
	if v := verified(); !v.noReads {
		interceptReads(c, !v.noTLSReads, before)
	}
}

func interceptReads(c server.ClientAuthentication, belowTLS bool, before func(Partial) (bytesMax int)) {
	locked(c, func(client reflect.Value) {
		slot := field[net.Conn](client, "nc")
		if secure, ok := (*slot).(*tls.Conn); ok && belowTLS {
			slot = tlsSocketField(secure)
		}
		slot = unwrapped(slot)
		if socket, ok := (*slot).(*net.TCPConn); ok && *field[int64](client.FieldByName("out"), "pb") == 0 {
			partial := Partial{field[[]byte](client, "msgBuf"), field[[]byte](client.FieldByName("pa"), "subject"), field[[]byte](client.FieldByName("pa"), "reply")}
			*slot = &interceptedConn{TCPConn: socket, partial: partial, before: before}
		}
	})
}

func tlsSocketField(secure *tls.Conn) *net.Conn {
	return field[net.Conn](reflect.ValueOf(secure).Elem(), "conn")
}

// unwrapped returns the address of the field that holds the underlying socket. The server wraps a connection in a tlsMixConn if
// it has read the first bytes to detect TLS.
func unwrapped(slot *net.Conn) *net.Conn {
	for v := reflect.ValueOf(*slot); v.Kind() == reflect.Pointer && v.Elem().Type().Name() == "tlsMixConn"; v = reflect.ValueOf(*slot) {
		slot = field[net.Conn](v.Elem(), "Conn")
	}
	return slot
}

// SetMaxPending sets the backlog at which the server closes one client as a slow consumer.
func SetMaxPending(c server.ClientAuthentication, bytes int64) {
	locked(c, func(client reflect.Value) { *field[int64](client.FieldByName("out"), "mp") = bytes })
}

// Queued returns a function for the bytes that the server has yet to write to a connection. It never blocks, and
// returns 0 while the connection is locked.
func Queued(c server.ClientAuthentication) func() int64 {
	client := reflect.ValueOf(c).Elem()
	mu, queued := field[sync.RWMutex](client, "mu"), field[int64](client.FieldByName("out"), "pb")
	return func() int64 {
		if !mu.TryRLock() {
			return 0
		}
		defer mu.RUnlock()
		return *queued
	}
}

// Backlog returns the size of the longest queue that the server has for one of the given clients, or for a route. The dedicated
// routes of pinned accounts (ClusterOpts.PinnedAccounts) are not included.
func Backlog(srv *server.Server, clients []uint64) (most int64) {
	measure := func(client reflect.Value) { most = max(most, *field[int64](client.FieldByName("out"), "pb")) }
	for _, id := range clients {
		if c := srv.GetClient(id); c != nil {
			locked(c, measure)
		}
	}
	s := reflect.ValueOf(srv).Elem()
	mu := field[sync.RWMutex](s, "mu")
	mu.RLock()
	remotes := s.FieldByName("routes").MapKeys()
	mu.RUnlock()
	for _, remote := range remotes {
		eachRoute(srv, remote.String(), measure)
	}
	return most
}
