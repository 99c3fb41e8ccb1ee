package etcd

import (
	"flag"
	"testing"

	"github.com/kvorum/kvorum/tests/testseed"
)

// groups are all cases, by service.
var groups = []struct {
	name  string
	cases []testCase
}{
	{"range", rangeCases},
	{"put", putCases},
	{"delete", deleteCases},
	{"txn", txnCases},
	{"compact", compactCases},
	{"watch", watchCases},
	{"large", largeCases},
	{"lease", leaseCases},
	{"lock", lockCases},
	{"election", electionCases},
	{"cluster", clusterCases},
	{"maintenance", maintenanceCases},
	{"auth", authCases},
	{"rights", rightsCases()},
	{"fresh", freshCases},
	{"metadata", metadataCases},
	{"http", httpCases},
	{"client", clientCases},
	{"etcdctl", etcdctlCases},
	{"random", nil},
}

func TestConformance(t *testing.T) {
	servers := startServers(t)
	for _, g := range groups {
		if g.name == "random" {
			g.cases = randomTable(testseed.New(t))
		}
		t.Run(g.name, func(t *testing.T) {
			for _, c := range g.cases {
				t.Run(c.name, func(t *testing.T) { compare(t, servers, c) })
			}
		})
	}
	t.Run("concurrent clients", func(t *testing.T) { testConcurrentClients(t, servers) })
	t.Run("expiry", func(t *testing.T) {
		for _, c := range expiryCases {
			c.together = true
			t.Run(c.name, func(t *testing.T) {
				t.Parallel()
				compare(t, servers, c)
			})
		}
	})
	t.Run("without a quorum", func(t *testing.T) { testWithoutQuorum(t, servers) })
	if flag.Lookup("test.run").Value.String() == "" {
		seen.report(t)
	}
}
