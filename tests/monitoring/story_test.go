package monitoring

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// A cluster loses a node and then its majority. The alerts say so, each when it is true, and
// every panel of the dashboard has something to show.
func TestClusterBreaks(t *testing.T) {
	program := installed(t, "prometheus")
	monitored := []string{"--metrics-listen", "127.0.0.1:0"}
	c := harness.Start(t, harness.Options{Fanouts: 1, Gateways: 1, NodeFlags: monitored, GatewayFlags: monitored})
	fanout := c.Fanouts[0]
	fanout.Restart(monitored...)
	p := watch(t, program, c)
	first, second := []string{"KvorumMemberDown", "KvorumNoFailureLeft", "KvorumVoterUnreachable"}, []string{"KvorumNoLeader", "KvorumRequestsFail", "KvorumNodeNotServing"}

	c.Until("a cluster that is well", func(ctx context.Context) bool {
		return p.finds(ctx, "sum(up) == 5") && !slices.ContainsFunc(slices.Concat(first, second), func(alert string) bool { return p.fires(ctx, alert) })
	})

	left := c.Leader()
	c.Nodes[(left+1)%3].Kill()
	for _, alert := range first {
		c.Until(alert, func(ctx context.Context) bool { return p.fires(ctx, alert) })
	}
	c.Until("two of three nodes to have a leader", func(ctx context.Context) bool { return !p.fires(ctx, "KvorumNoLeader") })
	cl := c.ClientOf(left)
	for _, query := range queries(t) {
		c.Until(query, func(ctx context.Context) bool {
			_, _ = cl.Put(ctx, "a", nil)
			_, _ = cl.Compact(ctx, 1<<40, false) // fails, and that is to be seen
			resp, err := http.Post("http://"+c.Etcd[0]+"/v3/kv/range", "application/json", strings.NewReader(`{"key":"YQ=="}`))
			if err == nil {
				resp.Body.Close()
			}
			return p.finds(ctx, query)
		})
	}

	c.Nodes[(left+2)%3].Kill()
	for _, alert := range second {
		c.Until(alert, func(ctx context.Context) bool {
			within, cancel := context.WithTimeout(ctx, 3*time.Second)
			defer cancel()
			if _, err := cl.Put(within, "a", nil); err == nil {
				t.Fatal("a write without quorum was acknowledged")
			}
			return p.fires(ctx, alert)
		})
	}
}

// queries are those of the dashboard, for clusters without a label and the last minutes.
func queries(t *testing.T) (all []string) {
	t.Helper()
	var d struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	must.OK(t, json.Unmarshal([]byte(text(t, dashboard)), &d))
	for _, panel := range d.Panels {
		for _, target := range panel.Targets {
			all = append(all, strings.NewReplacer("$cluster", "", "$__rate_interval", "5m").Replace(target.Expr))
		}
	}
	if len(all) == 0 {
		t.Fatal("the dashboard asks for nothing")
	}
	return all
}
