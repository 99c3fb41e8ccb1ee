//go:build !linux

package embedded

import (
	"net"
	"syscall"
	"time"
)

// keepBusyRoutes needs Linux's TCP statistics. Elsewhere, only a pong answers a ping.
func (e *Server) keepBusyRoutes() {}

// ShortestRoundTrip needs them too.
func ShortestRoundTrip(net.Conn) time.Duration { return 0 }

// Unacknowledged needs them too.
func Unacknowledged(syscall.Conn) int { return 0 }

// Acknowledged needs them too.
func Acknowledged(syscall.Conn) int64 { return 0 }
