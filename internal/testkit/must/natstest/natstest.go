// Package natstest runs stock NATS servers inside a test.
package natstest

import (
	"net/url"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
)

// Start runs a server on a free loopback port until the test ends, and waits until it is ready.
func Start(t testing.TB, o *server.Options) *server.Server {
	t.Helper()
	o.Host, o.Port, o.NoSigs, o.NoLog = "127.0.0.1", server.RANDOM_PORT, true, true
	if o.JetStream {
		o.StoreDir = t.TempDir()
	}
	s, err := server.NewServer(o)
	must.OK(t, err)
	s.Start()
	t.Cleanup(func() {
		s.Shutdown()
		s.WaitForShutdown()
	})
	if !s.ReadyForConnections(waittest.Timeout) {
		t.Fatal("the NATS server does not start")
	}
	return s
}

// LeafOf makes a server an anonymous leaf node of the first address that it reaches.
func LeafOf(addresses ...string) server.LeafNodeOpts {
	remote := &server.RemoteLeafOpts{NoRandomize: true}
	for _, address := range addresses {
		remote.URLs = append(remote.URLs, &url.URL{Scheme: "nats", Host: address})
	}
	return server.LeafNodeOpts{Remotes: []*server.RemoteLeafOpts{remote}}
}
