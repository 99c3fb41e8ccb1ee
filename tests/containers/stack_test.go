package containers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/tests/harness"
)

// patience bounds every wait for the stack: long enough for a small machine
// that is busy, short enough to end before the test's own limit.
const patience = 2 * time.Minute

// productImage is what the stack under test runs.
const productImage = "kvorum-test:local"

// image is a built image, and how to use it.
type image struct {
	repo    string
	compose []string // the command: "docker compose" or "docker-compose"
	env     []string // has compose take the image
}

// prepareImage sets up the build of the image that all stacks share. The first stack starts
// without it, as on a fresh machine. The end of the test removes it.
func prepareImage(t *testing.T) *image {
	repo, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	i := &image{repo: repo, compose: []string{"docker", "compose"}}
	if exec.Command("docker", "compose", "version").Run() != nil {
		i.compose = []string{"docker-compose"}
	}
	t.Cleanup(func() {
		// Either may never have been made.
		exec.Command("docker", "rmi", productImage).Run()
		exec.Command("docker", "rmi", builderImage).Run()
		// Untagged ones only: the build stage, and products built before.
		output(t, repo, nil, "docker", "image", "prune", "--force", "--filter", "label=org.kvorum.stage")
	})
	builder := os.Getenv("KVORUM_BUILDER_IMAGE")
	if builder == "" {
		builder = builderImage
		makeBuilder(t, repo)
	}
	i.env = []string{
		"KVORUM_IMAGE=" + productImage,
		"KVORUM_BUILDER_IMAGE=" + builder,
	}
	return i
}

// The compose files, the second of which changes the first.
const (
	plainFile  = "docker-compose.yml"
	secureFile = "deploy/secure.yml"
)

// stack is a project of the repository's compose files under a name and on ports of its
// own, so that it disturbs no stack that runs already.
type stack struct {
	*image
	t       *testing.T
	project string
	env     []string
	urls    []string // of node-1, node-2, node-3
	etcd    string   // host and port of the gateway
	volumes []string // of the nodes that grow has added
}

func (i *image) stack(t *testing.T, name string, files ...string) *stack {
	at := harness.FreePorts(t, 5)
	s := &stack{image: i, t: t, project: fmt.Sprintf("kvorumtest%d%s", os.Getpid(), name), etcd: at[3]}
	s.env = append(slices.Clone(i.env), "COMPOSE_FILE="+strings.Join(files, ":"))
	for i, variable := range []string{"PORT_1", "PORT_2", "PORT_3", "ETCD_PORT", "CONSOLE_PORT"} {
		_, port, _ := strings.Cut(at[i], ":")
		s.env = append(s.env, "KVORUM_"+variable+"="+port)
	}
	for _, node := range at[:3] {
		s.urls = append(s.urls, "nats://"+node)
	}
	return s
}

// up starts the stack. The end of the test removes containers, network and volumes.
func (s *stack) up() {
	s.t.Helper()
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
	command := append(append(append([]string{}, s.compose...), "--project-name", s.project), args...)
	return output(s.t, s.repo, s.env, command[0], command[1:]...)
}

// container is the id of a service's container.
func (s *stack) container(service string) string {
	s.t.Helper()
	return output(s.t, s.repo, nil, "docker", "ps", "--all", "--quiet",
		"--filter", "label=com.docker.compose.project="+s.project,
		"--filter", "label=com.docker.compose.service="+service)
}

// docker runs a docker command whose last argument is a service's container.
func (s *stack) docker(service string, args ...string) string {
	s.t.Helper()
	return output(s.t, s.repo, nil, "docker", append(args, s.container(service))...)
}

// waitHealthy waits until the health checks of services pass.
func (s *stack) waitHealthy(services ...string) {
	s.t.Helper()
	for _, service := range services {
		s.eventually(service+" is healthy", func() error {
			if health := s.docker(service, "inspect", "--format={{.State.Health.Status}}"); health != "healthy" {
				return fmt.Errorf("it is %s", health)
			}
			return nil
		})
	}
}

// cut takes a service's container off the stack's network, heal puts it back
// under its name.
func (s *stack) cut(service string) {
	output(s.t, s.repo, nil, "docker", "network", "disconnect", s.project+"_default", s.container(service))
}

func (s *stack) heal(service string) {
	output(s.t, s.repo, nil, "docker", "network", "connect", "--alias", service, s.project+"_default", s.container(service))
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
