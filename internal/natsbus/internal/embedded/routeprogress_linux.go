package embedded

import (
	"crypto/tls"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// progressEvery is how often routes with an unanswered ping are checked for progress.
const progressEvery = 500 * time.Millisecond

// keepBusyRoutes treats any data received on a route as the answer to the route's pings, until the server stops. That is needed
// because pings and pongs queue behind data, and on a slow link one megabyte can take longer than the ping timeout. The exception
// is a route with more than RouteBacklogBytes of unsent data, because the ping timeout is the server's only bound on a route's
// queue.
func (e *Server) keepBusyRoutes() {
	for checked := time.Now(); e.NATS.Running(); time.Sleep(wait.Aligned(progressEvery)) {
		since := checked
		checked = time.Now()
		natsx.ResetRoutePings(e.NATS, func(conn net.Conn, backlog int64) bool {
			return backlog <= RouteBacklogBytes && receivedSince(conn, since)
		})
	}
}

func receivedSince(conn net.Conn, since time.Time) bool {
	const clockTick = 10 * time.Millisecond // the resolution of the kernel's timestamps
	info := tcpInfo(conn)
	return info != nil && time.Duration(info.Last_data_recv)*time.Millisecond <= time.Since(since)+clockTick
}

// ShortestRoundTrip returns the shortest round-trip time that the kernel has measured on a connection, or 0 if that is unknown.
func ShortestRoundTrip(conn net.Conn) time.Duration {
	info := tcpInfo(conn)
	if info == nil {
		return 0
	}
	return time.Duration(min(info.Min_rtt, info.Rtt)) * time.Microsecond // Min_rtt has its maximum value until the first measurement
}

// Unacknowledged returns the bytes in the send buffer of a socket. It fails if the socket is closed.
func Unacknowledged(conn syscall.Conn) (bytes int, err error) {
	raw, err := conn.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { bytes, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) })
	}
	return bytes, err
}

// tcpInfo returns nil unless conn is an open TCP connection.
func tcpInfo(conn net.Conn) (info *unix.TCPInfo) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	_ = raw.Control(func(fd uintptr) { // fails if the connection is closed
		if info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err != nil {
			info = nil
		}
	})
	return info
}
