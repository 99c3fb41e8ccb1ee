package kvtools

import (
	"context"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/tests/harness"
)

const patience = 5 * time.Minute

func TestMain(m *testing.M) { harness.Main(m) }

// startJetStream runs a JetStream server with the given options until the test ends.
func startJetStream(t *testing.T, o server.Options) *server.Server {
	t.Helper()
	o.JetStream = true
	return natstest.Start(t, &o)
}

// onBoth runs a test against JetStream, with a nil cluster, and against Kvorum.
func onBoth(t *testing.T, test func(t *testing.T, url string, c *harness.Cluster)) {
	t.Run("jetstream", func(t *testing.T) {
		t.Parallel()
		test(t, startJetStream(t, server.Options{}).ClientURL(), nil)
	})
	t.Run("kvorum", func(t *testing.T) {
		t.Parallel()
		c := harness.Start(t, harness.Options{Nodes: 1, NatsKV: true})
		test(t, c.URLs[0], c)
	})
}

// bounded returns a context that ends with the test, or if the test hangs.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}
