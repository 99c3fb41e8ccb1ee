package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/issuertest"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// What operators see of all services: docs/reference/metrics.md has every metric and no other, a
// node without a quorum is live and not ready, and the log has the requests that are slow or
// fail, with their traces and without their keys and values.
func TestMonitoring(t *testing.T) {
	if os.Getenv("KVORUM_TEST_USERS") != "" {
		t.Skip("the gateway has no key")
	}
	monitored := []string{"--metrics-listen", "127.0.0.1:0"}
	issuers := must.TempFile(t, "issuers.yaml", issuertest.Start(t).Entry("ci"))
	c := harness.Start(t, harness.Options{
		Joiners: 1, Fanouts: 1, Gateways: 1, NatsKV: true, NodeFlags: append(slices.Clone(monitored), "--issuers-file", issuers, "--slow-request", "1ns", "--log-format", "json"),
		GatewayFlags: append(certificate(t), monitored...),
	})
	fanout := c.Fanouts[0]
	fanout.Restart(monitored...)
	standby := c.Nodes[3] // for the metric that only it has, and that of a different setting
	standby.Restart("--standby", "--max-txn-ops", "200")
	c.URLs = c.URLs[:3]
	cl := c.Client()
	for _, p := range slices.Concat(c.Nodes, c.Fanouts, c.Gateways) {
		c.Until(p.Name+" to be ready", func(ctx context.Context) bool { return answers(ctx, p, "/readyz") == http.StatusOK })
	}
	if _, err := cl.Sync(bounded(t), client.All()); err != nil { // counted by the fan-out
		t.Fatal(err)
	}
	must.In(t).Get(cl.SetQuota(bounded(t), "/limited/", client.QuotaAmounts{Keys: 1}))
	documented := documentedMetrics(t)
	for _, m := range documented {
		c.Until("docs/reference/metrics.md has "+m+", and a service has it", func(context.Context) bool { // some need an occasion
			return slices.ContainsFunc(slices.Concat(c.Nodes, c.Fanouts, c.Gateways), func(p *harness.Process) bool { return slices.Contains(metricsOf(t, p), m) })
		})
	}
	for _, p := range slices.Concat(c.Nodes, c.Fanouts, c.Gateways) {
		for _, m := range metricsOf(t, p) {
			if !slices.Contains(documented, m) {
				t.Errorf("docs/reference/metrics.md does not have %s of %s", m, p.Name)
			}
		}
	}
	standby.Kill()
	c.Nodes = c.Nodes[:3]

	const trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
	insecure := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	c.Until("the trace of a call to the gateway", func(ctx context.Context) bool { // there is not room for all lines
		put, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+c.Etcd[0]+"/v3/kv/put", strings.NewReader(`{"key":"aGlkZGVu","value":"cHJlY2lvdXM="}`))
		must.OK(t, err)
		put.Header.Set("traceparent", trace)
		if resp, err := insecure.Do(put); err == nil {
			resp.Body.Close()
		}
		return logged(c, `"operation":"put","outcome":"ok"`, trace)
	})

	leader := c.Leader()
	left := (leader + 1) % 3 // a follower
	for i, p := range c.Nodes {
		if i != left {
			p.Signal(syscall.SIGSTOP) // with open connections, so that only a quorum round tells
		}
	}
	alone := c.Nodes[left]
	c.Until("a node without quorum to say so", func(ctx context.Context) bool { return answers(ctx, alone, "/readyz") == http.StatusServiceUnavailable })
	if code := answers(bounded(t), alone, "/livez"); code != http.StatusOK {
		t.Errorf("a node without quorum is not live: %d", code)
	}
	lonely := c.ClientOf(left)
	c.Until("a failed request in the log", func(ctx context.Context) bool {
		within, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		if _, err := lonely.Put(within, "hidden", []byte("precious")); err == nil {
			t.Fatal("a write without quorum was acknowledged")
		}
		return logged(c, `"msg":"a request failed"`, string(api.KindNoLeader))
	})
	if logged(c, "hidden") || logged(c, "precious") {
		t.Error("keys or values are in the log")
	}
}

// certificate makes one for the gateway, which tells when it ends, and gives its flags.
func certificate(t *testing.T) []string {
	t.Helper()
	dir := t.TempDir()
	for _, args := range [][]string{{"init"}, {"gateway", "etcd"}} {
		harness.Run(t, "kvorum", append([]string{"cert", "--dir", dir}, args...)...)
	}
	return []string{"--cert-file", filepath.Join(dir, "etcd.crt"), "--key-file", filepath.Join(dir, "etcd.key")}
}

var monitorURL = regexp.MustCompile(`http://127\.0\.0\.1:\d+/metrics`)

// monitorOf is where a process serves its metrics, "" before it does.
func monitorOf(p *harness.Process) string {
	all := monitorURL.FindAllString(p.Log(), -1)
	if len(all) == 0 {
		return ""
	}
	return strings.TrimSuffix(all[len(all)-1], "/metrics")
}

// answers is the code with which a process answers a probe, 0 for no answer.
func answers(ctx context.Context, p *harness.Process, path string) int {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, monitorOf(p)+path, nil)
	if err != nil {
		return 0
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}

// logged reports whether a node has a line with all of these in its log.
func logged(c *harness.Cluster, parts ...string) bool {
	return slices.ContainsFunc(c.Nodes, func(p *harness.Process) bool {
		return slices.ContainsFunc(strings.Split(p.Log(), "\n"), func(line string) bool {
			return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
		})
	})
}

var (
	metricRow  = regexp.MustCompile("(?m)^\\| `(kvorum_[a-z_]+(?:\\{[a-z,]+\\})?)` \\|")
	metricLine = regexp.MustCompile(`(?m)^(kvorum_[a-z_]+)(\{.*\})? `)
	metricType = regexp.MustCompile(`(?m)^# TYPE (kvorum_[a-z_]+) histogram$`)
	labelName  = regexp.MustCompile(`([a-z_]+)="[^"]*"`)
)

// documentedMetrics are those of the tables, as name{label,label}.
func documentedMetrics(t *testing.T) (all []string) {
	t.Helper()
	text := must.ReadFile(t, "../../docs/reference/metrics.md")
	for _, m := range metricRow.FindAllSubmatch(text, -1) {
		all = append(all, string(m[1]))
	}
	return all
}

// metricsOf are those that a process has beside what every process has.
func metricsOf(t *testing.T, p *harness.Process) (all []string) {
	t.Helper()
	code, page := must.HTTPGet(t, monitorOf(p)+"/metrics")
	if code != http.StatusOK {
		t.Fatal(code, page)
	}
	text := []byte(page)
	for _, m := range metricType.FindAllSubmatch(text, -1) { // a histogram's parts are no metrics
		text = regexp.MustCompile(`(?m)^`+string(m[1])+`_(bucket|sum)\b.*\n`).ReplaceAll(text, nil)
		text = bytes.ReplaceAll(text, append(m[1], "_count"...), m[1])
	}
	for _, m := range metricLine.FindAllSubmatch(text, -1) {
		var labels []string
		for _, l := range labelName.FindAllSubmatch(m[2], -1) {
			labels = append(labels, string(l[1]))
		}
		name := string(m[1])
		if labels != nil {
			name += "{" + strings.Join(labels, ",") + "}"
		}
		if !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}
