package containers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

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
	repo, err := filepath.Abs(repository)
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

// docker is the engine that runs a stack in containers, under a project name and on ports of its
// own, so that it disturbs no stack that runs already.
type docker struct {
	*image
	t       *testing.T
	project string
	volumes []string // of the nodes that grow has added
}

func (i *image) stack(t *testing.T, name string, files ...string) (*stack, *docker) {
	d := &docker{image: i, t: t, project: fmt.Sprintf("kvorumtest%d%s", os.Getpid(), name)}
	at := harness.FreePorts(t, 5)
	s := &stack{engine: d, t: t, env: append(slices.Clone(i.env), "COMPOSE_FILE="+strings.Join(files, ":")), etcd: at[3]}
	for i, variable := range []string{"PORT_1", "PORT_2", "PORT_3", "ETCD_PORT", "CONSOLE_PORT"} {
		_, port, _ := strings.Cut(at[i], ":")
		s.env = append(s.env, "KVORUM_"+variable+"="+port)
	}
	for _, node := range at[:3] {
		s.urls = append(s.urls, "nats://"+node)
	}
	return s, d
}

func (d *docker) runCompose(env []string, args ...string) string {
	d.t.Helper()
	command := slices.Concat(d.compose, []string{"--project-name", d.project}, args)
	return output(d.t, d.repo, env, command[0], command[1:]...)
}

func (d *docker) runScript(env []string, script string) {
	d.t.Helper()
	script = strings.ReplaceAll(script, "docker compose", strings.Join(d.compose, " "))
	// The backup is written to the folder where the commands run.
	env = append(slices.Clone(env), "COMPOSE_PROJECT_NAME="+d.project, "COMPOSE_FILE="+filepath.Join(d.repo, plainFile))
	output(d.t, d.t.TempDir(), env, "sh", "-euc", script)
}

func (d *docker) healthy(service string) error {
	if health := d.on(service, "inspect", "--format={{.State.Health.Status}}"); health != "healthy" {
		return fmt.Errorf("it is %s", health)
	}
	return nil
}

func (d *docker) completed(service string) error {
	if state := d.on(service, "inspect", "--format={{.State.Status}} {{.State.ExitCode}}"); state != "exited 0" {
		return fmt.Errorf("it is %s", state)
	}
	return nil
}

func (d *docker) kill(service string) { d.on(service, "kill") }

func (d *docker) readFile(service, path string) []byte {
	d.t.Helper()
	copied := filepath.Join(d.t.TempDir(), "file")
	output(d.t, d.repo, nil, "docker", "cp", d.container(service)+":"+path, copied)
	return must.ReadFile(d.t, copied)
}

// container is the id of a service's container.
func (d *docker) container(service string) string {
	d.t.Helper()
	return output(d.t, d.repo, nil, "docker", "ps", "--all", "--quiet",
		"--filter", "label=com.docker.compose.project="+d.project,
		"--filter", "label=com.docker.compose.service="+service)
}

// on runs a docker command whose last argument is a service's container.
func (d *docker) on(service string, args ...string) string {
	d.t.Helper()
	return output(d.t, d.repo, nil, "docker", append(args, d.container(service))...)
}

// cut takes a service's container off the stack's network, heal puts it back
// under its name.
func (d *docker) cut(service string) {
	output(d.t, d.repo, nil, "docker", "network", "disconnect", d.project+"_default", d.container(service))
}

func (d *docker) heal(service string) {
	output(d.t, d.repo, nil, "docker", "network", "connect", "--alias", service, d.project+"_default", d.container(service))
}
