//go:build !linux

package transport

import "net"

// unacknowledged is unknown here, so a probe tells a slow upload from a hung server.
func unacknowledged(net.Conn) int64 { return 0 }
