package transport

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// writeBlock is how long a write may block. nats.go holds its lock during a write, which blocks replies and keeps callers
	// waiting beyond their deadlines.
	writeBlock = 50 * time.Millisecond
	// While a socket has more than backlogBytes of unsent data, calls send nothing. Above backlogBytesMax, the connection fails.
	backlogBytes    = 16 << 20
	backlogBytesMax = 256 << 20
	// chunkBytes is how much of the unsent data is written at a time, so that progress is visible in socket.flushed.
	chunkBytes = 32 << 10
	// closeTimeout bounds how long closing a socket waits for its unsent data to be written.
	closeTimeout = time.Second
	// loginFactor multiplies the timeout for the steps of the handshake that follow the server's INFO line.
	loginFactor = 5
)

var errBacklog = errors.New("the connection has too much unsent data")

// socket wraps a network connection and counts the bytes that cross it. A transfer never times out while it makes progress. Data
// that the kernel does not accept at once waits in memory (the backlog), so Write blocks only briefly.
type socket struct {
	net.Conn
	in      io.Reader
	dialer  *dialer
	address string
	// bypassed is set if nats.go uses the embedded Conn directly instead of this wrapper, so that no bytes are counted. That is
	// the case for a TLS connection from a custom dialer.
	bypassed bool

	received  atomic.Int64
	written   atomic.Int64 // bytes that nats.go has written
	flushed   atomic.Int64 // bytes that have been passed on to the kernel
	greets    atomic.Bool  // the server began with INFO: it is not behind TLS or WebSocket
	routePort atomic.Bool  // the server's INFO line came from a route port, not a client port

	mu        sync.Mutex
	handshake atomic.Bool // changes under mu
	asked     time.Time   // when the present step of the handshake began; zero once its answer is awaited
	backlog   [][]byte
	drained   chan struct{} // closed when the backlog is written; nil if there is none
	err       error         // why nothing more is written
}

// SetDeadline is called by nats.go at the start and at the end of the handshake. The deadline for the whole handshake is ignored;
// Read limits each step instead.
func (s *socket) SetDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handshake.Store(!t.IsZero())
	return s.SetReadDeadline(time.Time{})
}

// SetWriteDeadline does nothing, because link.observe decides when a connection has stalled.
func (s *socket) SetWriteDeadline(time.Time) error { return nil }

func (s *socket) Read(b []byte) (n int, err error) {
	if s.handshake.Load() {
		n, err = s.readHandshake(b)
	} else {
		n, err = s.in.Read(b)
	}
	s.received.Add(int64(n))
	return n, err
}

func (s *socket) readHandshake(b []byte) (int, error) {
	first, timeout := s.received.Load() == 0, s.dialer.allow(s.dialer.timeout)
	if !first {
		timeout *= loginFactor
	}
	// nats.go starts its read loop just before it ends the handshake. Check again under the lock, so that no read deadline stays
	// set after the handshake.
	s.mu.Lock()
	if s.handshake.Load() {
		_ = s.SetReadDeadline(time.Now().Add(timeout)) // if it fails, so does reading
	}
	asked := s.asked
	s.asked = time.Time{}
	s.mu.Unlock()
	n, err := s.in.Read(b)
	if n > 0 && !asked.IsZero() {
		took, known := int64(time.Since(asked)), s.dialer.roundTrip.Load()
		if first || known == 0 || took < known {
			s.dialer.roundTrip.Store(took)
		}
	}
	if first {
		s.greets.Store(bytes.HasPrefix(b[:n], []byte("INFO")))
		s.routePort.Store(s.greets.Load() && bytes.HasSuffix(b[:n], []byte("\r\n")) && bytes.Contains(b[:n], []byte(`"route_pool_size"`)))
	}
	return n, err
}

func (s *socket) Write(b []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil && s.unsent() > backlogBytesMax {
		s.err = errors.Join(errBacklog, s.Conn.Close())
	}
	if s.err != nil {
		return 0, s.err
	}
	if s.handshake.Load() {
		s.asked = time.Now()
	}
	s.written.Add(int64(len(b)))
	// Write directly only to a TCP connection. Other kinds of connections, such as TLS, cannot continue after a write deadline
	// has passed.
	if tcp, ok := s.Conn.(*net.TCPConn); ok && s.drained == nil {
		_ = tcp.SetWriteDeadline(time.Now().Add(writeBlock)) // if it fails, so does writing
		n, err = tcp.Write(b)
		s.flushed.Add(int64(n))
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		_ = tcp.SetWriteDeadline(time.Time{})
	}
	s.backlog = append(s.backlog, bytes.Clone(b[n:]))
	if s.drained == nil {
		s.drained = make(chan struct{})
		go s.drain()
	}
	return len(b), nil
}

func (s *socket) drain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.backlog) > 0 && s.err == nil {
		chunk := s.backlog[0][:min(len(s.backlog[0]), chunkBytes)]
		if s.backlog[0] = s.backlog[0][len(chunk):]; len(s.backlog[0]) == 0 {
			s.backlog[0], s.backlog = nil, s.backlog[1:]
		}
		s.mu.Unlock()
		n, err := s.Conn.Write(chunk)
		s.flushed.Add(int64(n))
		s.mu.Lock()
		if err != nil {
			s.err = errors.Join(err, s.Conn.Close()) // the read loop then reconnects
		}
	}
	s.written.Store(s.flushed.Load()) // after an error, the rest is dropped
	close(s.drained)
	s.backlog, s.drained = nil, nil
}

func (s *socket) unsent() int64 { return s.written.Load() - s.flushed.Load() }

func (s *socket) backlogged() bool { return s.unsent() > backlogBytes }

// moved returns a measure of progress: the bytes received, plus as many of the first n written bytes as the peer's TCP has
// acknowledged.
func (s *socket) moved(n int64) int64 {
	return s.received.Load() + min(n, s.flushed.Load()-unacknowledged(s.Conn))
}

// discardUnsent makes Close drop the data that has not left this host yet, so that the data cannot arrive much later.
func (s *socket) discardUnsent() {
	conn := s.Conn
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails only if it is closed
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = net.ErrClosed
}

func (s *socket) Close() error {
	s.mu.Lock()
	drained, failed := s.drained, s.err != nil
	s.mu.Unlock()
	if drained != nil && !failed {
		select {
		case <-drained:
		case <-time.After(closeTimeout):
		}
	}
	return s.Conn.Close()
}
