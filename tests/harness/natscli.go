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

// NATSCLI builds the nats command line once, or takes it from KVORUM_TEST_NATS_CLI.
func NATSCLI(t *testing.T) string {
	defer setUp(t)()
	if path := os.Getenv("KVORUM_TEST_NATS_CLI"); path != "" {
		return path
	}
	dir, unlock := cached(t, filepath.Base(natsCLI))
	defer unlock()
	program := filepath.Join(dir, "nats")
	if _, err := os.Stat(program); err == nil {
		return program
	}
	building := dir + ".new"
	// With the module cache as the first proxy, only the first build needs a network.
	env := strings.Split(strings.TrimSpace(string(must.Get(exec.Command("go", "env", "GOMODCACHE", "GOPROXY").Output()))), "\n")
	proxies := "file://" + strings.Join(env, "/cache/download,")
	cmd := Go("install", "-trimpath", "-ldflags", "-s -w", natsCLI)
	cmd.Env = append(cmd.Env, "GOBIN="+building, "CGO_ENABLED=0", "GOWORK=off", "GOPROXY="+proxies)
	Output(t, cmd)
	must.OK(t, os.Rename(building, dir))
	return program
}
