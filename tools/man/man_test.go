package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The pages have every command and flag, whatever the environment says, and a reader of
// manuals has nothing to say about them.
func TestPages(t *testing.T) {
	t.Setenv("KVORUM_SERVER", "nats://root:secret@elsewhere")
	t.Setenv("SOURCE_DATE_EPOCH", "1767225600")
	dir := t.TempDir()
	must.OK(t, run(t.Context(), []string{"--out", dir}))
	for name, words := range map[string]string{
		"kvorum.1":         "move-leader if-revision console-port KVORUM_FENCE",
		"kvorum-node.8":    "peers restore until KVORUM_NODE_CONFIG",
		"kvorum-watch.8":   "window-bytes",
		"kvorum-etcd.8":    "advertise-client-urls check",
		"kvorum-console.8": "published-on-loopback",
	} {
		path := filepath.Join(dir, name)
		text := must.ReadFile(t, path)
		for _, word := range append(strings.Fields(words), "2026-01-01") {
			if !strings.Contains(strings.ReplaceAll(string(text), `\-`, "-"), word) {
				t.Errorf("%s: no %s", name, word)
			}
		}
		if strings.Contains(string(text), "elsewhere") {
			t.Errorf("%s has what the environment says", name)
		}
		if _, err := exec.LookPath("mandoc"); err != nil {
			t.Logf("there is no mandoc here, which would check the page")
		} else if out, err := exec.Command("mandoc", "-T", "lint", path).CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%v\n%s", err, out)
		}
	}
}
