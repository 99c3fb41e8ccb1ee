package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

const (
	natsCLI          = "github.com/nats-io/natscli/nats@v0.5.1"
	oldestNATSServer = "github.com/nats-io/nats-server/v2@v2.10.27"
)

// NATSCLI builds the nats command line once, or takes it from KVORUM_TEST_NATS_CLI.
func NATSCLI(t *testing.T) string {
	defer setUp(t)()
	if path := os.Getenv("KVORUM_TEST_NATS_CLI"); path != "" {
		return path
	}
	return install(t, "nats", natsCLI)
}

// OldestNATSServer builds, once, the oldest series of nats-server that the manual supports as a hub.
func OldestNATSServer(t *testing.T) string {
	defer setUp(t)()
	return install(t, "nats-server", oldestNATSServer)
}

// install builds the program of a package, given as PATH@VERSION, unless the cache has it.
func install(t *testing.T, name, pkg string) string {
	_, version, _ := strings.Cut(pkg, "@")
	dir, unlock := cached(t, name+"@"+version)
	defer unlock()
	program := filepath.Join(dir, name)
	if _, err := os.Stat(program); err == nil {
		return program
	}
	building := dir + ".new"
	// With the module cache as the first proxy, only the first build needs a network.
	env := strings.Split(strings.TrimSpace(string(must.In(t).Get(exec.Command("go", "env", "GOMODCACHE", "GOPROXY").Output()))), "\n")
	proxies := "file://" + strings.Join(env, "/cache/download,")
	cmd := Go("install", "-trimpath", "-ldflags", "-s -w", pkg)
	cmd.Env = append(cmd.Env, "GOBIN="+building, "CGO_ENABLED=0", "GOWORK=off", "GOPROXY="+proxies)
	Output(t, cmd)
	must.OK(t, os.Rename(building, dir))
	return program
}
