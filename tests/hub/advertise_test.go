package hub

import (
	"bufio"
	"context"
	"encoding/json"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/hub/hubtest"
)

// advertised returns the addresses in the INFO of a leaf port.
func advertised(ctx context.Context, t *testing.T, address string) []string {
	t.Helper()
	conn := must.In(t).Get(new(net.Dialer).DialContext(ctx, "tcp", address))
	defer conn.Close()
	line := must.In(t).Get(bufio.NewReader(conn).ReadString('\n'))
	var info struct {
		URLs []string `json:"leafnode_urls"`
	}
	must.OK(t, json.Unmarshal([]byte(strings.TrimPrefix(line, "INFO ")), &info))
	return info.URLs
}

// A hub dials the addresses that it is told, with its login. Another store could answer there.
func TestNoLeafAddressIsAdvertised(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Doors: true})
	if got := advertised(ctx, t, c.Leafs[0]); len(got) > 0 {
		t.Errorf("by default, the node advertises %q", got)
	}
	c.Nodes[0].Restart("--leaf-old-servers")
	must.In(t).Get(c.Client().Put(ctx, "/ready", nil))
	got := advertised(ctx, t, c.Leafs[0])
	if len(got) != 1 || must.Err(url.Parse("nats-leaf://"+got[0])) == nil {
		t.Errorf("for old servers, the node advertises %q, want one address that they cannot parse", got)
	}
}

// Before 2.15, nats-server takes a leaf port that advertises no address for a wrong port.
func TestOldestHub(t *testing.T) {
	ctx := begin(t)
	program := harness.OldestNATSServer(t)
	c := harness.Start(t, harness.Options{Fanouts: 1, Doors: true, OwnUsers: true, NodeFlags: []string{"--leaf-old-servers"}})
	operator := c.Operator(0)
	c.EnableUsers(client.AddUser(&client.Login{Name: "hub", Password: "secret"}), client.AddRole("app"),
		client.GrantSpan("app", client.MayReadWrite, client.Prefix("/app/")), client.GrantRole("hub", "app"))
	h := hubtest.Start(t, hubtest.Options{Stores: []hubtest.Store{{Cluster: c, Login: "hub:secret", Flags: []string{"--hub-version", "2.10"}}}, Program: program})
	var clients []*client.Client
	for i := range h.Servers {
		clients = append(clients, appClient(t, h, i, ""))
	}
	onceEach(ctx, t, clients, operator)
	if log := h.Servers[0].Log(); !strings.Contains(log, `Error parsing url "ignore this error`) {
		t.Errorf("the hub has not skipped the placeholder:\n%s", log)
	}
}
