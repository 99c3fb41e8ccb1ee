package flowcontrol

import (
	"net"
	"slices"
	"sync"
	"time"
)

const (
	// smallSocketBytes is the size of a limited receive buffer. It keeps the kernel, whose buffers count toward a container's
	// memory, from receiving megabytes ahead. With a smaller buffer, uploads over loopback stall. The size also bounds what a
	// client can send per round trip.
	smallSocketBytes = 64 << 10
	// distantRoundTrip is the round-trip time from which a buffer of smallSocketBytes slows an upload noticeably.
	distantRoundTrip = 5 * time.Millisecond
	// distantUploadersMax bounds the distant connections that send large messages and keep the kernel's default buffer.
	distantUploadersMax = 8
)

// socket is a *net.TCPConn.
type socket interface {
	net.Conn
	SetReadBuffer(bytes int) error
}

// socketBuffers limits receive buffers where memory is scarce. It does so before they have grown,
// because the kernel drops data that no longer fits.
type socketBuffers struct {
	roundTrip func(net.Conn) time.Duration // 0 for a closed connection

	mu        sync.Mutex
	uploaders []socket
}

// limitNear limits a new connection unless it is distant.
func (b *socketBuffers) limitNear(s socket) (limited bool) {
	if b.roundTrip(s) >= distantRoundTrip {
		return false
	}
	_ = s.SetReadBuffer(smallSocketBytes) // fails if it is closed
	return true
}

// limitExcess is called at a distant connection's first large message. It limits the buffer if distantUploadersMax other
// connections already have an unlimited one.
func (b *socketBuffers) limitExcess(s socket) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.uploaders = slices.DeleteFunc(b.uploaders, func(other socket) bool { return b.roundTrip(other) == 0 })
	if len(b.uploaders) < distantUploadersMax {
		b.uploaders = append(b.uploaders, s)
		return
	}
	_ = s.SetReadBuffer(smallSocketBytes) // fails if it is closed
}
