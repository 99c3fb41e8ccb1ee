//go:build !linux

package etcdlimits

import (
	"net"
	"time"
)

// silence is unknown on this system, so every connection counts as alive until its keepalive ends it.
func silence(*net.TCPConn) time.Duration { return 0 }
