package limits

import (
	"context"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestEtcdPortNamesNoUsersOrPrefixes(t *testing.T) {
	t.Parallel()
	metrics := harness.FreePorts(t, 1)[0]
	c := harness.Start(t, harness.Options{Nodes: 1, Gateways: 1, Inside: true, OwnUsers: true, NodeFlags: []string{"--metrics-listen", metrics}})
	c.EnableUsers(harness.User("payroll", "payroll", "root")...)
	harness.Run(t, "kvorum", "--server", c.Nodes[0].Flag("--listen"), "--user", "payroll:payroll", "quota", "set", "/customers/", "--keys", "100")
	scrape := func(address string) string {
		_, text := must.HTTPGet(t, "http://"+address+"/metrics")
		return text
	}
	for _, name := range []string{"payroll", "/customers/"} {
		c.Until("the metrics of "+name, func(context.Context) bool { return strings.Contains(scrape(metrics), name) })
		public := scrape(c.Etcd[0])
		must.Equal(t, strings.Contains(public, "kvorum_raft_has_leader"), true)
		must.Equal(t, strings.Contains(public, name), false)
	}
}
