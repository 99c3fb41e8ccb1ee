// Package mux provides the gateway's connections: it terminates TLS on the client port,
// routes each connection to the gRPC or the HTTP server, and connects the gateway to
// itself in memory.
package mux

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// HelloTimeout bounds the wait for the first bytes of a connection.
const HelloTimeout = 20 * time.Second

// hello is the start of the HTTP/2 connection preface, which gRPC clients send first. No HTTP/1 method starts with it.
const hello = "PRI"

// Split lets gRPC and HTTP/1 share a port, and distinguishes connections by their first bytes. gRPC connections are served by
// grpc-go's own transport, which is faster than net/http's. An HTTP/2 connection goes to net/http only if it may mix gRPC with
// other requests. The protocol negotiated by ALPN is not enough to route a connection, because HAProxy's health check negotiates
// h2 and then speaks HTTP/1.
type Split struct {
	tls        Terminator
	GRPC, HTTP *lane
	bytes      *Traffic
}

// Traffic counts the bytes received from and sent to gRPC clients.
type Traffic struct{ Received, Sent atomic.Int64 }

// lane is the listener that a Split provides for one of its two protocols, gRPC or HTTP.
type lane struct {
	net.Listener // shared by both lanes
	accepted     chan accepted
	closed       chan struct{}
	once         sync.Once
}

type accepted struct {
	net.Conn
	err error
}

// NewSplit returns a Split of l that counts the bytes of gRPC connections.
func NewSplit(l net.Listener, tls Terminator, bytes *Traffic) *Split {
	s := &Split{tls: tls, bytes: bytes}
	for _, b := range []**lane{&s.GRPC, &s.HTTP} {
		*b = &lane{Listener: l, accepted: make(chan accepted), closed: make(chan struct{})}
	}
	return s
}

// Run accepts connections until the listener is closed. It passes accept errors to the gRPC server, which recognizes temporary
// errors and backs off after them.
func (s *Split) Run() {
	for {
		c, err := s.GRPC.Listener.Accept()
		if err == nil {
			go s.route(c)
			continue
		}
		s.GRPC.give(accepted{err: err})
		if errors.Is(err, net.ErrClosed) {
			return
		}
	}
}

func (s *Split) route(raw net.Conn) {
	_ = raw.SetDeadline(time.Now().Add(HelloTimeout)) // fails only on a closed connection, and then the read below fails too
	c, err := s.tls.accept(raw)
	if err != nil {
		raw.Close()
		return
	}
	head := make([]byte, len(hello))
	if _, err := io.ReadFull(c, head); err != nil {
		c.Close()
		return
	}
	_ = c.SetDeadline(time.Time{})
	if string(head) == hello && !isMixed(c) {
		s.GRPC.give(accepted{Conn: &conn{Conn: c, head: head, out: &pingDelayer{out: c}, bytes: s.bytes}})
	} else {
		s.HTTP.give(accepted{Conn: &conn{Conn: c, head: head, out: c, bytes: new(Traffic)}})
	}
}

func (b *lane) give(a accepted) {
	select {
	case b.accepted <- a:
	case <-b.closed:
		if a.Conn != nil {
			a.Close()
		}
	}
}

func (b *lane) Accept() (net.Conn, error) {
	select {
	case a := <-b.accepted:
		return a.Conn, a.err
	case <-b.closed:
		return nil, net.ErrClosed
	}
}

// Close closes this lane and the listener that both lanes share.
func (b *lane) Close() error {
	b.once.Do(func() { close(b.closed) })
	return b.Listener.Close()
}

// conn is a connection whose first bytes have already been read into head. Read returns them again.
type conn struct {
	net.Conn
	head  []byte
	out   io.Writer
	bytes *Traffic
}

// RemoteAddr returns an address whose text is formatted only once, because every gRPC call asks for that text.
func (c *conn) RemoteAddr() net.Addr {
	addr := c.Conn.RemoteAddr()
	return formattedAddr{addr, addr.String()}
}

type formattedAddr struct {
	net.Addr
	text string
}

func (a formattedAddr) String() string { return a.text }

func (c *conn) Read(p []byte) (n int, err error) {
	if len(c.head) > 0 {
		n = copy(p, c.head)
		c.head = c.head[n:]
	} else {
		n, err = c.Conn.Read(p)
	}
	c.bytes.Received.Add(int64(n))
	return n, err
}

func (c *conn) Write(p []byte) (int, error) {
	n, err := c.out.Write(p)
	c.bytes.Sent.Add(int64(n))
	return n, err
}
