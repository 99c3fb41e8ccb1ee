package natsbus

import (
	"crypto/tls"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

// progressEvery is how often routes with an unanswered ping are checked for progress.
const progressEvery = 500 * time.Millisecond

// keepBusyRoutes counts any received data as the answer to a route's pings, until the server stops. Pings
// and pongs wait behind data: on a long link, one megabyte takes longer than they may. A route with more than
// RouteBacklogBytes must answer in time, because the server has no other bound for its queue.
func (e *embedded) keepBusyRoutes() {
	for checked := time.Now(); e.srv.Running(); time.Sleep(progressEvery) {
		since := checked
		checked = time.Now()
		natsx.ResetRoutePings(e.srv, func(conn net.Conn, backlog int64) bool {
			return backlog <= RouteBacklogBytes && receivedSince(conn, since)
		})
	}
}

func receivedSince(conn net.Conn, since time.Time) (received bool) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) { // fails if the connection is closed
		const clockTick = 10 * time.Millisecond // of the kernel
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		received = err == nil && time.Duration(info.Last_data_recv)*time.Millisecond <= time.Since(since)+clockTick
	})
	return received
}
