package natsbus

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Both buses accept exactly the primary and the secondary secret. An unset secondary secret is
// not the empty secret, whose derived credentials anybody can compute.
func TestAcceptedSecrets(t *testing.T) {
	for _, secondary := range []string{"", "second"} {
		peerCfg := peerConfigs(t, 7, 1)[1]
		peerCfg.Secret, peerCfg.SecondarySecret = "first", secondary
		peers := startPeer(t, peerCfg, &sink{})
		clients, err := StartClient(ClientConfig{
			Name: "n", Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", ClusterName: "c", Secret: "first", SecondarySecret: secondary,
			Login: func(c Credentials) (Client, error) {
				if c.Proven == "" {
					return Client{}, errNoSecret
				}
				return Client{Principal: c.Proven}, nil
			},
		})
		must.OK(t, err)
		t.Cleanup(clients.Close)
		must.OK(t, clients.SetRoutes(nil)) // reloads the server's options
		for secret, want := range map[string]bool{"first": true, "second": secondary != "", "third": false, "": false} {
			for bus, r := range map[string]route{
				"peer":   {address: peers.Address(), cluster: peerClusterName(7), secret: routePassword("peer", secret)},
				"client": {address: clients.RouteAddress(), cluster: "c", secret: routePassword("client", secret)},
			} {
				mustEventually(t, "the "+bus+" bus to judge the secret "+secret, func() bool {
					trouble := r.examine(t.Context())
					return want && trouble == "" || !want && strings.Contains(trouble, "different cluster secret")
				})
			}
			for _, principal := range []string{"system", "gateway"} {
				nc, err := nats.Connect(clients.URL(), nats.Token(SecretToken(principal, secret)), nats.Timeout(patience))
				nc.Close()
				if (err == nil) != want {
					t.Errorf("secondary %q, %s token of %q: %v", secondary, principal, secret, err)
				}
			}
		}
	}
}
