package kubernetes

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

const (
	regenerate = "run in tests/kubernetes: GOWORK=off go test -run TestManifests -update ."
	generated  = "#\n# This file is generated. Change the chart, and " + regenerate + "\n"

	manifestsHeader = `# The chart's default objects, for kubectl without Helm. Create the cluster secret and root's password first:
#
#   kubectl create secret generic kvorum --from-literal=cluster="$(head -c 32 /dev/urandom | base64)" \
#     --from-literal=password="$(head -c 24 /dev/urandom | base64)"
#   kubectl apply -f deploy/kubernetes/kvorum.yaml
#
# If the Job kvorum-users has not finished, as with a wrong image, delete it before you apply this file again.
`
	restoreHeader = `# Restores a backup into the first node's volume: see "Restore" in docs/install/kubernetes.md. In a copy of
# this file, change the backup's name, the image, and everything else that is not the chart's default.
`
)

var (
	update    = flag.Bool("update", false, "write the generated files")
	usersJob  = regexp.MustCompile(`kvorum-users-[0-9a-f]{8}`)
	emptyLine = regexp.MustCompile(`(?m)^ *\n`)
)

func TestManifests(t *testing.T) {
	plain := func(values map[string]any, only string) string {
		text, err := renderChart(load(t), values, only)
		must.OK(t, err)
		// Without a namespace, kubectl applies them to any.
		text = strings.NewReplacer("managed-by: Helm", "managed-by: kubectl", "  namespace: \"default\"\n", "").Replace(text)
		return emptyLine.ReplaceAllString(text, "")
	}
	// A Job is immutable. Its name here cannot depend on the image that the user sets, so it removes itself before the next apply.
	manifests := usersJob.ReplaceAllString(plain(map[string]any{"secret": "kvorum", "root": "kvorum"}, ""), "kvorum-users")
	manifests = strings.NewReplacer(
		"  backoffLimit: 20\n", "  backoffLimit: 20\n  ttlSecondsAfterFinished: 0\n", "so its name depends on its pod.", "so it is deleted when it has finished.").Replace(manifests)
	// The chart has a copy of the rules, because a link would break when the chart is copied.
	alerts := must.ReadFile(t, "../../deploy/monitoring/alerts.yml")
	for name, want := range map[string]string{
		"kvorum.yaml":      manifestsHeader + generated + manifests,
		"restore.yaml":     restoreHeader + generated + plain(parse(t, "{backup: {claim: backups}, restore: {file: monday.backup}}"), "restore.yaml"),
		"chart/alerts.yml": string(alerts),
	} {
		path := "../../deploy/kubernetes/" + name
		if *update {
			must.OK(t, os.WriteFile(path, []byte(want), 0o600))
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("%s is stale (%v): %s", path, err, regenerate)
		}
	}
}
