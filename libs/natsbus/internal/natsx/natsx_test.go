package natsx

import (
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

// TestServerVersion fails after an upgrade of nats-server. See the package comment for what to check.
func TestServerVersion(t *testing.T) {
	if reviewed := "2.15.3"; server.VERSION != reviewed {
		t.Fatalf("the build uses nats-server %s, but its internals were reviewed for %s: follow the package comment", server.VERSION, reviewed)
	}
}
