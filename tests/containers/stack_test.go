package containers

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tests/harness"
)

// patience bounds every wait for the stack: long enough for a small machine
// that is busy, short enough to end before the test's own limit.
const patience = 2 * time.Minute

const repository = "../.."

func TestMain(m *testing.M) { harness.Main(m) }

// The compose files, the second of which changes the first.
const (
	plainFile  = "docker-compose.yml"
	secureFile = "deploy/secure.yml"
)

var nodes = []string{"node-1", "node-2", "node-3"}

// engine runs the services of compose files: in containers, or as plain processes. The variables
// in env are Compose's, and the last one of a name counts.
type engine interface {
	// runCompose runs "docker compose" with the arguments, and returns its output.
	runCompose(env []string, args ...string) string
	// runScript runs commands of the manual, in an empty directory.
	runScript(env []string, script string)
	// healthy returns an error unless the service passes its health check.
	healthy(service string) error
	// completed returns an error unless the service has exited with success.
	completed(service string) error
	kill(service string)
	// readFile returns a file of the service, by its path in the container.
	readFile(service, path string) []byte
}

// stack is a project of the repository's compose files.
type stack struct {
	engine
	t    *testing.T
	home string // of the manual's reader
	env  []string
	urls []string // of node-1, node-2, node-3
	etcd string   // host and port of the gateway
}

// up starts the stack. The end of the test removes containers, network and volumes.
func (s *stack) up() {
	s.t.Helper()
	s.home = s.t.TempDir() // it may get the secret, so it must outlast the services
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.t.Log(s.run("logs", "--no-color", "--tail=60"))
		}
		s.run("down", "--volumes", "--remove-orphans", "--timeout=5")
	})
	s.run("up", "--build", "--detach")
}

// run runs a compose command on the project.
func (s *stack) run(args ...string) string {
	s.t.Helper()
	return s.runCompose(s.env, args...)
}

// waitHealthy waits until the health checks of services pass.
func (s *stack) waitHealthy(services ...string) {
	s.t.Helper()
	for _, service := range services {
		s.eventually(service+" is healthy", func() error { return s.healthy(service) })
	}
}

// connect returns a client of the nodes, once they are healthy.
func (s *stack) connect() *client.Client {
	s.t.Helper()
	s.waitHealthy(nodes...)
	connecting, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	c, err := client.Connect(connecting, strings.Join(s.urls, ","), client.Timeout(patience))
	must.OK(s.t, err)
	s.t.Cleanup(func() { c.Close() })
	return c
}

// eventually polls a condition until it holds.
func (s *stack) eventually(what string, condition func() error) {
	s.t.Helper()
	var err error
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
		if err = condition(); err == nil {
			return
		}
	}
	s.t.Fatalf("not within %v: %s: %v", patience, what, err)
}

// output runs a command in a folder and returns its trimmed standard output; a
// failure of the command fails the test.
func output(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String())
}
