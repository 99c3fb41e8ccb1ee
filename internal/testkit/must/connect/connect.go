// Package connect opens connections that are closed when the test ends.
package connect

import (
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/client"
)

// NATS connects to a NATS server, with a timeout that a busy machine does not reach.
func NATS(t testing.TB, url string, opts ...nats.Option) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect(url, append([]nats.Option{nats.Timeout(waittest.Timeout)}, opts...)...)
	must.OK(t, err)
	t.Cleanup(nc.Close)
	return nc
}

// Client connects the Go client.
func Client(t testing.TB, url string, opts ...client.Option) *client.Client {
	t.Helper()
	c, err := client.Connect(waittest.Context(t), url, opts...)
	must.OK(t, err)
	t.Cleanup(c.Close)
	return c
}
