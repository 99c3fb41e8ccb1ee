package transport

import (
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Credentials reach a member only if they were accepted by a member of the same cluster.
func TestHubCredentialsStayAtTheHub(t *testing.T) {
	for name, c := range map[string]struct {
		server, cluster string
		sent            bool
	}{
		"a member":                      {"n1", "kvorum", true},
		"a hub":                         {"hub", "hub", false},
		"a hub with a member's name":    {"n1", "hub", false},
		"a hub with the cluster's name": {"hub", "kvorum", false},
	} {
		t.Run(name, func(t *testing.T) {
			start := func(name, cluster string) (string, *atomic.Bool) {
				var got atomic.Bool
				b, err := natsbus.StartClient(natsbus.ClientConfig{
					Name: name, ClusterName: cluster, Listen: "127.0.0.1:0", RouteListen: "127.0.0.1:0", Secret: "secret-of-the-tests",
					Login: func(c natsbus.Credentials) (natsbus.Client, error) {
						got.Store(c.Password == "pass,word")
						return natsbus.Client{}, nil
					}})
				must.OK(t, err)
				t.Cleanup(b.Close)
				return strings.TrimPrefix(b.URL(), "nats://"), &got
			}
			given, _ := start(c.server, c.cluster)
			member, sent := start("n2", "kvorum")
			client, err := Connect(waittest.Context(t), "site:pass%2Cword@"+given, Config{GivenOnly: true, NATS: []nats.Option{nats.Timeout(time.Minute)}})
			must.OK(t, err)
			defer client.nc.Close()
			p := &pool{c: client, given: []*url.URL{client.nc.ServerPool()[0].URL}}
			p.learn([]*kvpb.Member{{Name: "n1"}, {Name: "n2", ClientAddress: member}})
			if sent.Load() != c.sent {
				t.Errorf("the member got the password: %v, want %v", sent.Load(), c.sent)
			}
		})
	}
}
