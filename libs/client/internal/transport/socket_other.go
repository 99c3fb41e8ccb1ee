//go:build !linux

package transport

import "net"

// unacknowledged returns 0, because the size of the send queue is not available on this system. Only a probe can then distinguish
// a slow upload from a hung server.
func unacknowledged(net.Conn) int64 { return 0 }
