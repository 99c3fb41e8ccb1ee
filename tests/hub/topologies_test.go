package hub

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/internal/testkit/must/natstest"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

// linkedServer runs a NATS server with the output of kvorum nats-config, whose clients are in the account APP.
// own is added to the configuration, and leafnodes replaces the beginning of the list of remotes.
func linkedServer(t *testing.T, c *harness.Cluster, name, linkAccount, own, leafnodes string) *server.Server {
	text := strings.NewReplacer(`"APP": {`, `"APP": { users: [{ user: app, password: app }]`, "remotes: [", leafnodes).Replace(
		harness.Run(t, "kvorum", "nats-config", "--disable-jetstream", "--link-timeout", "0", "--account", "APP", "--link-account", linkAccount, c.Leafs[0]))
	path := filepath.Join(t.TempDir(), "nats.conf")
	must.WriteFile(t, path, fmt.Sprintf("server_name: %s\nno_auth_user: app\n%s\n%s", name, own, text))
	return natstest.Start(t, must.In(t).Get(server.ProcessConfigFile(path)))
}

// expectOnce writes through each server, and fails unless each write is applied once and reaches a subscriber at each server once.
func expectOnce(ctx context.Context, t *testing.T, servers ...*server.Server) {
	var conns []*nats.Conn
	var subs []*nats.Subscription
	for _, s := range servers {
		nc := connect.NATS(t, s.ClientURL())
		conns, subs = append(conns, nc), append(subs, must.In(t).Get(nc.SubscribeSync("kvwatch.db")))
		request(ctx, t, nc, api.SubjectStatus, "") // follows the subscription over the link
	}
	for version := 1; version <= 20*len(servers); version++ {
		must.In(t).Get(conns[version%len(conns)].RequestWithContext(ctx, "kv.put.db", nil))
		for i, sub := range subs {
			if got := must.In(t).Get(sub.NextMsgWithContext(ctx)).Header.Get(api.HeaderVersion); got != fmt.Sprint(version) {
				t.Fatalf("the subscriber at %s has got version %s, want %d", servers[i].Name(), got, version)
			}
		}
	}
}

func TestSuperclusterGetsEachEventOnce(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true, OwnUsers: true})
	ports := harness.FreePorts(t, 5)
	gateway := func(name, listen string) string {
		return fmt.Sprintf("gateway { name: %s, listen: %q, gateways: [{ name: east, url: \"nats://%s\" }, { name: west, url: \"nats://%s\" }] }\n", name, listen, ports[0], ports[1])
	}
	servers := []*server.Server{linkedServer(t, c, "east", "KVORUM_EAST", gateway("east", ports[0]), "remotes: [")}
	for i := range 2 {
		cluster := fmt.Sprintf(`cluster { name: west, listen: %q, routes: ["nats://%s"] }`, ports[3+i], ports[4-i])
		servers = append(servers, linkedServer(t, c, fmt.Sprint("west-", i), "KVORUM_WEST", gateway("west", ports[1+i])+cluster, "remotes: ["))
	}
	for _, s := range servers {
		waittest.Until(t, "the gateways", func() bool { return s.NumOutboundGateways() == 1 })
	}
	expectOnce(ctx, t, servers...)
}

// An edge server with the settings of the guide does not depend on the hub.
func TestEdgeServerWithALinkOfItsOwn(t *testing.T) {
	ctx := begin(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, Doors: true, OwnUsers: true})
	deny := regexp.MustCompile(`deny_(im|ex)ports: .*`).FindAllString(string(must.In(t).Get(os.ReadFile("../../docs/reference/nats-hubs.md"))), -1)
	port := harness.FreePorts(t, 1)[0]
	hub := linkedServer(t, c, "hub", "KVORUM", "", fmt.Sprintf("listen: %q\nremotes: [", port))
	edge := linkedServer(t, c, "edge", "KVORUM", "", fmt.Sprintf(`remotes: [{ url: "nats://app:app@%s", account: APP, %s }, `, port, strings.Join(deny, ", ")))
	waittest.Until(t, "the links", func() bool { return hub.NumLeafNodes() == 2 && edge.NumLeafNodes() == 2 })
	expectOnce(ctx, t, hub, edge)
	hub.Shutdown()
	nc := connect.NATS(t, edge.ClientURL())
	sub := must.In(t).Get(nc.SubscribeSync("kvwatch.alone"))
	request(ctx, t, nc, "kv.put.alone", "")
	must.In(t).Get(sub.NextMsgWithContext(ctx))
}
