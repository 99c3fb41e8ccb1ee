package monitoring

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// prometheus is a real one that scrapes a cluster several times a second. Its alerts fire
// as soon as their expressions are true.
type prometheus struct {
	t   *testing.T
	url string
}

var (
	waits   = regexp.MustCompile(`(?m)^ +for: .*\n`)
	address = regexp.MustCompile(`http://(127\.0\.0\.1:\d+)/metrics`)
)

// watch starts a Prometheus for a cluster, whose services are scraped as those in
// deploy/monitoring/prometheus.yml.
func watch(t *testing.T, program string, c *harness.Cluster) *prometheus {
	t.Helper()
	dir := t.TempDir()
	config := "global: {scrape_interval: 200ms, evaluation_interval: 200ms}\nrule_files: [alerts.yml]\nscrape_configs:\n"
	for job, services := range map[string][]*harness.Process{"kvorum-node": c.Nodes, "kvorum-watch": c.Fanouts, "kvorum-etcd": c.Gateways} {
		var targets []string
		for _, p := range services {
			c.Until("the metrics of "+p.Name, func(context.Context) bool { return address.MatchString(p.Log()) })
			all := address.FindAllStringSubmatch(p.Log(), -1)
			targets = append(targets, all[len(all)-1][1])
		}
		config += fmt.Sprintf("  - {job_name: %s, static_configs: [{targets: [%s]}]}\n", job, `"`+strings.Join(targets, `", "`)+`"`)
	}
	for name, content := range map[string]string{"prometheus.yml": config, "alerts.yml": waits.ReplaceAllString(text(t, rules), "")} {
		must.WriteFile(t, filepath.Join(dir, name), content)
	}
	listen := harness.FreePorts(t, 1)[0]
	harness.NewProcess(t, "prometheus", program, "--config.file", filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", listen).Start()
	return &prometheus{t, "http://" + listen}
}

// get asks for data of the API; false while Prometheus is starting.
func (p *prometheus) get(ctx context.Context, path string, data any) bool {
	p.t.Helper()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url+"/api/v1/"+path, nil)
	must.OK(p.t, err)
	resp, err := http.DefaultClient.Do(req)
	if err != nil || resp.StatusCode == http.StatusServiceUnavailable {
		return false
	}
	defer resp.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || answer.Error != "" {
		p.t.Fatalf("%s: %v %s", path, err, answer.Error)
	}
	return true
}

// finds reports whether an expression has a result.
func (p *prometheus) finds(ctx context.Context, expr string) bool {
	p.t.Helper()
	var data struct{ Result []any }
	return p.get(ctx, "query?query="+url.QueryEscape(expr), &data) && len(data.Result) > 0
}

// fires reports whether an alert does, and checks that its summary can be read.
func (p *prometheus) fires(ctx context.Context, name string) bool {
	p.t.Helper()
	var data struct {
		Alerts []struct{ Labels, Annotations map[string]string }
	}
	p.get(ctx, "alerts", &data)
	for _, a := range data.Alerts {
		if summary := a.Annotations["summary"]; summary == "" || strings.ContainsAny(summary, "<>{}") {
			p.t.Fatalf("%s says %q", a.Labels["alertname"], summary)
		}
		if a.Labels["alertname"] == name {
			return true
		}
	}
	return false
}
