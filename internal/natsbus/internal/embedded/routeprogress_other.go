//go:build !linux

package embedded

import (
	"net"
	"syscall"
	"time"
)

// keepBusyRoutes needs Linux's TCP statistics. Elsewhere, only a pong answers a ping.
func (e *Server) keepBusyRoutes() {}

// ShortestRoundTrip needs Linux's TCP statistics, and returns 0 elsewhere.
func ShortestRoundTrip(net.Conn) time.Duration { return 0 }

// Unacknowledged needs Linux's TCP statistics, and returns 0 elsewhere.
func Unacknowledged(syscall.Conn) (int, error) { return 0, nil }
