// Package monitoring tests deploy/monitoring: the rules with Prometheus' own tool, what they
// and the dashboard ask for, and where alerts lead; then all of it with a real Prometheus that
// watches a cluster break.
package monitoring

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

const (
	folder     = "../../deploy/monitoring/"
	rules      = folder + "alerts.yml"
	dashboard  = folder + "grafana/kvorum.json"
	reference  = "../../docs/reference/metrics.md"
	guide      = "../../docs/operate/monitoring.md"
	operations = "../../docs/operate/troubleshooting.md"
)

func TestMain(m *testing.M) { harness.Main(m) }

// installed skips a test where a program of Prometheus' is missing.
func installed(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		t.Skipf("needs %s (Debian: apt install prometheus)", program)
	}
	return path
}

func text(t *testing.T, path string) string {
	t.Helper()
	b := must.ReadFile(t, path)
	return string(b)
}

func TestRules(t *testing.T) {
	promtool := installed(t, "promtool")
	for _, args := range [][]string{{"check", "config", folder + "prometheus.yml"}, {"test", "rules", "alerts.yml", "backup_alerts.yml", "backup_lag_alerts.yml", "standby_alerts.yml", "policy_alerts.yml"}} {
		if out, err := exec.Command(promtool, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}

var (
	metric = regexp.MustCompile(`\bkvorum_[a-z_]+`)
	part   = regexp.MustCompile(`_(bucket|sum|count)$`) // of a histogram
	alert  = regexp.MustCompile(`(?s)- alert: (\w+).*?severity: (\w+).*?runbook_url: \S+/docs/operate/troubleshooting\.md(#\S+)`)
)

// tests/cluster sees to it that the reference has the metrics that there are.
func TestMetricsExist(t *testing.T) {
	known := text(t, reference) + text(t, "../../docs/reference/backup-format.md") // the writer of a backup has its own
	for _, path := range []string{rules, dashboard} {
		for _, name := range metric.FindAllString(text(t, path), -1) {
			name = part.ReplaceAllString(name, "")
			if !strings.Contains(known, "\n| `"+name+"`") && !strings.Contains(known, "\n| `"+name+"{") {
				t.Errorf("%s asks for %s, which no service has", path, name)
			}
		}
	}
}

// Every alert leads to a section that says what to do, also from the guide.
func TestAlertsAreExplained(t *testing.T) {
	known, sections := text(t, guide), map[string]bool{}
	for line := range strings.SplitSeq(text(t, operations), "\n") {
		if title, ok := strings.CutPrefix(line, "### "); ok {
			sections["#"+strings.ReplaceAll(strings.ToLower(title), " ", "-")] = true
		}
	}
	all := alert.FindAllStringSubmatch(text(t, rules), -1)
	if n := strings.Count(text(t, rules), "- alert: "); n == 0 || n != len(all) {
		t.Errorf("of %d alerts, %d have a severity and a link", n, len(all))
	}
	for _, a := range all {
		name, severity, section := a[1], a[2], a[3]
		if !sections[section] {
			t.Errorf("%s leads to %s, which is not there", name, section)
		}
		if row := regexp.MustCompile("\n\\| `" + name + "` \\| " + severity + " \\| \\[.*\\]\\(troubleshooting.md" + section + "\\) \\|"); !row.MatchString(known) {
			t.Errorf("%s has no row with %s and %s", guide, name, section)
		}
	}
}
