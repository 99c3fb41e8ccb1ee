package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

const natsCLI = "github.com/nats-io/natscli/nats@v0.5.0"

// NATSCLI builds the nats command line, or takes it from KVORUM_TEST_NATS_CLI.
func NATSCLI(t *testing.T) string {
	defer setUp(t)()
	if path := os.Getenv("KVORUM_TEST_NATS_CLI"); path != "" {
		return path
	}
	dir := t.TempDir()
	// With the module cache as the first proxy, only the first build needs a network.
	env := strings.Split(strings.TrimSpace(string(must.Get(exec.Command("go", "env", "GOMODCACHE", "GOPROXY").Output()))), "\n")
	proxies := "file://" + strings.Join(env, "/cache/download,")
	cmd := exec.Command("go", "install", "-trimpath", "-ldflags", "-s -w", natsCLI)
	cmd.Env = append(os.Environ(), "GOBIN="+dir, "CGO_ENABLED=0", "GOWORK=off", "GOPROXY="+proxies)
	Output(t, cmd)
	return filepath.Join(dir, "nats")
}
