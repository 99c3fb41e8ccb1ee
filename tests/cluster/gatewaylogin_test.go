package cluster

import (
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/tests/harness"
)

// A hub's link can log in as a user without any sign in the gateway's settings, and a hub keeps the gateway's connection open
// when authentication is enabled.
func TestGatewayDoesNotLendTheLoginOfALeafLink(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, harness.Options{Nodes: 1, Doors: true, OwnUsers: true})
	link := natstest.LeafOf(c.Leafs[0])
	link.Remotes[0].URLs[0].User = url.UserPassword("hub", "hub")
	hub := natstest.Start(t, &server.Options{LeafNode: link})
	c.AwaitPut("the link", connect.Client(t, hub.ClientURL()), "/a", nil)
	listen := strings.Replace(harness.FreePorts(t, 1)[0], "127.0.0.1", "0.0.0.0", 1)
	gateway := harness.NewProcess(t, "gateway", filepath.Join(harness.Bin(), "kvorum-etcd"), "--nats", hub.ClientURL(), "--listen", listen)
	const serving, refusal = "serving the etcd API", `would act as "hub"`
	gateway.Start()
	gateway.AwaitLog(serving)

	c.EnableUsers(harness.User("hub", "hub", "root")...)
	wantExit(t, gateway, refusal)

	gateway.Start()
	wantExit(t, gateway, refusal)
	if n := strings.Count(gateway.Log(), serving); n != 1 {
		t.Errorf("the gateway has begun to serve %d times", n)
	}
}
