package harness

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/relay"
)

// SlowLine returns the address of a relay to a server, host:port, that limits the bandwidth towards its clients.
func SlowLine(t testing.TB, server string, bytesPerSecond int) string {
	t.Helper()
	return relay.Start(t, server, relay.Link{DownBytesPerSecond: bytesPerSecond}).Address
}
