package containers

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// processes is the engine that runs each service as a process of this machine. A volume is a directory,
// and each port of a service is a free port of the loopback interface. Nothing is restarted after a failure.
type processes struct {
	t         *testing.T
	volumes   string            // the directory that has them
	addresses map[string]string // by SERVICE:PORT
	project   composeProject    // of the last command
	started   map[string]*harness.Process
	commands  map[string][]string // with which they were started

	allInterfaces bool // the ports for clients stay on 0.0.0.0
}

func processStack(t *testing.T, files ...string) *stack {
	p := &processes{t: t, volumes: t.TempDir(), addresses: map[string]string{}, started: map[string]*harness.Process{}, commands: map[string][]string{}}
	t.Setenv("PATH", harness.Bin()+":"+filepath.Dir(harness.NATSCLI(t))+":"+os.Getenv("PATH"))
	s := &stack{engine: p, t: t, env: []string{"COMPOSE_FILE=" + strings.Join(files, ":")}, etcd: p.address("etcd", "2379")}
	for _, node := range nodes {
		s.urls = append(s.urls, "nats://"+p.address(node, "4222"))
	}
	return s
}

func (p *processes) runCompose(env []string, args ...string) string {
	p.t.Helper()
	p.project = loadProject(p.t, env)
	operands := args[1:]
	for len(operands) > 0 && strings.HasPrefix(operands[0], "-") {
		operands = operands[1:]
	}
	switch args[0] {
	case "up":
		p.up(operands)
	case "down":
		p.stop(slices.Collect(maps.Keys(p.started)))
		if slices.Contains(args, "--volumes") {
			must.OK(p.t, os.RemoveAll(p.volumes))
		}
	case "logs":
		if len(operands) > 0 { // the harness prints all logs after a failure
			return p.started[operands[0]].Log()
		}
	case "port":
		return p.address(operands[0], operands[1])
	case "exec":
		return harness.Output(p.t, p.command(operands[0], operands[1:]))
	default:
		p.t.Fatalf("plain processes have no substitute for docker compose %s", args[0])
	}
	return ""
}

// inService matches the beginning of a command that runs in a service's container.
var inService = regexp.MustCompile(`docker compose (?:exec|run)(?: -\S+)* (\S+)`)

// runScript runs each line in a shell of its own, unless it has no docker command at all.
func (p *processes) runScript(env []string, script string) {
	p.t.Helper()
	dir := p.t.TempDir()
	if !strings.Contains(script, "docker") {
		output(p.t, dir, nil, "sh", "-euc", script)
		return
	}
	p.project = loadProject(p.t, env)
	for line := range strings.Lines(strings.ReplaceAll(script, "\\\n", "")) {
		found := inService.FindStringSubmatch(line)
		if found == nil {
			p.runCompose(env, strings.Fields(line)[2:]...)
			continue
		}
		cmd := p.command(found[1], []string{"sh", "-euc", strings.Replace(line, found[0], "", 1)})
		cmd.Dir = dir
		harness.Output(p.t, cmd)
	}
}

func (p *processes) healthy(service string) error {
	out, err := p.command(service, p.project.services[service].Healthcheck.Test[1:]).CombinedOutput()
	if err != nil {
		return errors.Join(err, errors.New(string(out)))
	}
	return nil
}

func (p *processes) completed(service string) error {
	if p.started[service].Wait() != 0 {
		return errors.New(p.started[service].Log())
	}
	return nil
}

func (p *processes) kill(service string) { p.started[service].Kill() }

func (p *processes) readFile(service, path string) []byte {
	return must.ReadFile(p.t, p.translate(service, path))
}

// up starts the services, by default all, after stopping those whose command has changed.
func (p *processes) up(services []string) {
	if len(services) == 0 {
		services = p.project.names()
	}
	p.stop(slices.DeleteFunc(slices.Collect(maps.Keys(p.started)), func(name string) bool {
		return slices.Equal(p.commands[name], p.command(name, p.project.services[name].Command).Args)
	}))
	visited := map[string]bool{}
	for _, name := range services {
		p.start(name, visited)
	}
}

// start starts a service that is not running, after those that it depends on.
func (p *processes) start(name string, visited map[string]bool) {
	service := p.project.services[name]
	if visited[name] || !service.runs() {
		return
	}
	visited[name] = true
	for other := range service.DependsOn {
		p.start(other, visited)
	}
	for other, dependency := range service.DependsOn {
		switch dependency.Condition {
		case "service_healthy":
			waittest.Until(p.t, other+" to be healthy", func() bool { return p.healthy(other) == nil })
		case "service_completed_successfully":
			must.OK(p.t, p.completed(other))
		}
	}
	if p.started[name] != nil && p.started[name].Running() {
		return
	}
	if must.In(p.t).Get(os.Stat(p.project.secret)).Mode()&0o004 == 0 {
		p.t.Fatalf("the user of the containers cannot read %s", p.project.secret)
	}
	cmd := p.command(name, service.Command)
	p.commands[name], p.started[name] = cmd.Args, harness.Background(p.t, cmd)
}

func (p *processes) stop(services []string) {
	for _, name := range services {
		p.started[name].Stop(syscall.SIGTERM)
		delete(p.started, name)
	}
}

// command prepares what would run in a service's container.
func (p *processes) command(service string, args []string) *exec.Cmd {
	args = slices.Clone(args)
	for i := range args {
		args[i] = p.translate(service, args[i])
	}
	cmd := exec.CommandContext(waittest.Context(p.t), args[0], args[1:]...)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + p.volumes, "KVORUM_CLI_TIMEOUT=2m",
		"KVORUM_SERVER=nats://" + p.address(service, "4222"), "KVORUM_NODE_PEER_LISTEN=" + p.address(service, "7000"),
	}
	for name, value := range p.project.services[service].Environment {
		cmd.Env = append(cmd.Env, name+"="+p.translate(service, value))
	}
	return cmd
}

var (
	hostAndPort = regexp.MustCompile(`([\w.-]+):(\d{4})\b`)
	// containerPath matches what precedes a path, and the path's first element or the secret.
	containerPath = regexp.MustCompile(`(^|[ =])(/run/secrets/cluster|/[\w-]+)`)
)

// translate replaces the addresses and paths of a service's container by those of this machine.
func (p *processes) translate(service, text string) string {
	text = hostAndPort.ReplaceAllStringFunc(text, func(address string) string {
		host, port, _ := strings.Cut(address, ":")
		if p.allInterfaces && host == "0.0.0.0" && slices.Contains([]string{"4222", "2379", "4280"}, port) {
			return strings.Replace(p.address(service, port), "127.0.0.1", host, 1)
		}
		if p.project.services[host] == nil {
			host = service
		}
		return p.address(host, port)
	})
	paths := map[string]string{"/run/secrets/cluster": p.project.secret}
	for _, program := range must.In(p.t).Get(filepath.Glob(filepath.Join(harness.Bin(), "kvorum*"))) {
		paths["/"+filepath.Base(program)] = program
	}
	for _, mount := range p.project.services[service].Volumes {
		parts := strings.Split(mount, ":")
		paths[parts[1]] = filepath.Join(p.volumes, parts[0])
		must.OK(p.t, os.MkdirAll(paths[parts[1]], 0o755))
	}
	return containerPath.ReplaceAllStringFunc(text, func(match string) string {
		i := strings.IndexByte(match, '/')
		return match[:i] + cmp.Or(paths[match[i:]], match[i:])
	})
}

func (p *processes) address(service, port string) string {
	name := service + ":" + port
	if p.addresses[name] == "" {
		p.addresses[name] = harness.FreePorts(p.t, 1)[0]
	}
	return p.addresses[name]
}
