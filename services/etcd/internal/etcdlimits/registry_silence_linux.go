package etcdlimits

import (
	"math"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// silence returns for how long the peer of a connection has sent nothing, not even an acknowledgement.
func silence(c *net.TCPConn) time.Duration {
	var info *unix.TCPInfo
	raw, err := c.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			info, _ = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) // nil after an error
		})
	}
	switch {
	case err != nil || info == nil: // the connection has closed, and no longer counts anyway
		return 0
	case info.State == unix.BPF_TCP_CLOSE: // the peer has sent a reset, and gRPC is about to close it
		return math.MaxInt64
	case info.Unacked == 0 && info.Notsent_bytes > 0: // the client does not read, so the kernel probes it only rarely
		return 0
	}
	return time.Duration(min(info.Last_ack_recv, info.Last_data_recv)) * time.Millisecond
}
