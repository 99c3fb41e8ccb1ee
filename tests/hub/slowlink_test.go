package hub

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/relay"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

// The default pings keep a link whose round trip has grown to 2 s. If the hub closed the link, a request would be lost.
func TestSlowLinkStaysOpen(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Doors: true, OwnUsers: true})
	line := relay.Start(t, c.Leafs[0], relay.Link{})
	text := harness.Run(t, "kvorum", "nats-config", "--link-account", "", "--keep-jetstream", "--link-timeout", "3s", line.Address)
	path := must.WriteFile(t, filepath.Join(t.TempDir(), "nats.conf"), text)
	nc := connect.NATS(t, natstest.Start(t, must.In(t).Get(server.ProcessConfigFile(path))).ClientURL())
	request(ctx, t, nc, "kv.put.large", strings.Repeat("v", 500_000))
	line.SetLink(relay.Link{RoundTrip: 2 * time.Second})
	for range 3 {
		reply := must.In(t).Get(nc.RequestWithContext(ctx, "kv.get.large", nil))
		must.Equal(t, api.ParseError(reply.Header, reply.Data), nil)
	}
}
