package connections

import (
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// smallSocketBytes is the size to which a socket's receive buffer is limited where memory is scarce. The limit keeps the
	// kernel, whose buffers count toward a container's memory, from receiving megabytes ahead. With a smaller buffer, uploads
	// over loopback stall. The size also bounds what a client can send per round trip.
	smallSocketBytes = 64 << 10
	// distantRoundTrip is the round-trip time from which a buffer of smallSocketBytes slows an upload noticeably.
	distantRoundTrip = 5 * time.Millisecond
	// distantUploadersMax bounds how many connections with a round-trip time of at least distantRoundTrip keep the kernel's
	// default receive buffer while they send large messages.
	distantUploadersMax = 8
)

// socket is a *net.TCPConn.
type socket interface {
	net.Conn
	SetReadBuffer(bytes int) error
}

// socketBuffers limits the receive buffers of sockets where memory is scarce. It limits a buffer before the buffer has grown,
// because the kernel would drop the data that no longer fits.
type socketBuffers struct {
	roundTrip func(net.Conn) time.Duration // returns 0 for a closed connection

	mu        sync.Mutex
	uploaders []socket
}

// limitNear limits the receive buffer of a new connection, unless the connection's round-trip time is at least distantRoundTrip.
func (b *socketBuffers) limitNear(s socket) (limited bool) {
	if b.roundTrip(s) >= distantRoundTrip {
		return false
	}
	_ = s.SetReadBuffer(smallSocketBytes) // fails if the socket is closed
	return true
}

// limitExcess is called when a connection with a long round trip sends its first large message. It limits the connection's
// receive buffer if distantUploadersMax other such connections already have an unlimited buffer.
func (b *socketBuffers) limitExcess(s socket) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.uploaders = slices.DeleteFunc(b.uploaders, func(other socket) bool { return b.roundTrip(other) == 0 })
	if len(b.uploaders) < distantUploadersMax {
		b.uploaders = append(b.uploaders, s)
		return
	}
	_ = s.SetReadBuffer(smallSocketBytes) // fails if the socket is closed
}
