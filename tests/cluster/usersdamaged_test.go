package cluster

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

// A node that has lost its state knows that clients must log in, and lets none in whom it
// would have to take for nobody: the other nodes would refuse what such a client asks.
func TestDamagedNodeKnowsOfUsers(t *testing.T) {
	t.Parallel()
	c := startWithUsers(t, harness.Options{})
	p := c.Nodes[2]
	c.Until("the data directory to know of users", func(context.Context) bool {
		identity, err := os.ReadFile(filepath.Join(p.Flag("--data-dir"), "IDENTITY"))
		return err == nil && strings.Contains(string(identity), `"users":true`)
	})
	for _, p := range c.Nodes { // there is nobody to tell
		p.Terminate()
	}
	note(t, p)
	p.Start()
	operator := c.Operator(2)
	if s := statusOf(c, operator, 2); s.State != api.StateDamaged {
		t.Fatalf("the status is %v", s)
	}
	if nc, err := nats.Connect(c.URLs[2], nats.UserInfo("writer", "writer")); err == nil {
		nc.Close()
		t.Error("a client is let in")
	}
}
