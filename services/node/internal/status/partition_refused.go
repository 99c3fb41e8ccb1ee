package status

import (
	"context"
	"errors"
	"net"
	"syscall"
)

// peerRefuses reports whether connections to all of a peer's addresses are refused, which means that the peer's machine is reachable
// but its process is not running. Empty addresses are ignored.
func peerRefuses(ctx context.Context, addresses ...string) (refused bool) {
	dialer := net.Dialer{Timeout: partitionTick}
	for _, address := range addresses {
		if address == "" {
			continue
		}
		conn, err := dialer.DialContext(ctx, "tcp", address)
		if err == nil {
			_ = conn.Close() // nothing was written
		}
		refused = errors.Is(err, syscall.ECONNREFUSED)
		if !refused {
			break
		}
	}
	return refused
}
