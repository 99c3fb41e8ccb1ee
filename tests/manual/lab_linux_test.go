package manual

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

const repository = "../.."

// addresses are those that the machines have throughout the manual.
var addresses = map[string]string{
	"admin":  "10.0.0.100",
	"node-1": "10.0.0.1", "node-2": "10.0.0.2", "node-3": "10.0.0.3", "node-4": "10.0.0.4",
	"far-1": "10.1.0.1",
	"cp-1":  "10.0.0.11", "cp-2": "10.0.0.12", "cp-3": "10.0.0.13",
}

// lab is a private network with machines.
type lab struct {
	t        *testing.T
	homes    string   // the directory with every machine's /root
	programs []string // what a new machine gets in /usr/local/bin
	network  string   // the id of a process in the namespace that has the bridge
	machines map[string]*machine
}

// machine is a set of namespaces. All its processes end when it is powered off.
type machine struct {
	pid      string // of a process in its namespaces
	powerOff func()
	shells   map[string]*shell // by terminal
}

// newLab starts machines that have Kvorum's programs. The test runs in parallel.
func newLab(t *testing.T, names ...string) *lab {
	t.Helper()
	needs(t, "bash", "ip", "unshare", "nsenter", "setpriv", "runuser", "useradd")
	probe, err := exec.Command("unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "true").CombinedOutput()
	if err != nil {
		t.Skipf("needs root, to create namespaces: %v: %s", err, probe)
	}
	t.Parallel()
	l := &lab{t: t, homes: t.TempDir(), machines: map[string]*machine{}}
	l.programs = must.In(t).Get(filepath.Glob(filepath.Join(harness.Bin(), "kvorum*")))
	l.network, _ = l.hold("--net", "sh", "-ec", "ip link add lan type bridge; ip link set lan up; echo ready; cat")
	for _, name := range names {
		l.boot(name)
	}
	return l
}

// needs skips the test unless the programs are installed.
func needs(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if exec.Command("sh", "-c", "PATH=/usr/sbin:/usr/bin:/sbin:/bin command -v "+program).Run() != nil {
			t.Skipf("needs %s", program)
		}
	}
}

// hold runs unshare with a command that prints "ready" and then waits for the end of its input.
// So the namespaces also end if the test process dies.
func (l *lab) hold(args ...string) (pid string, release func()) {
	l.t.Helper()
	cmd := exec.Command("unshare", args...)
	cmd.Env = environment
	var stderr strings.Builder
	cmd.Stderr = &stderr
	input, output := must.In(l.t).Get(cmd.StdinPipe()), must.In(l.t).Get(cmd.StdoutPipe())
	must.OK(l.t, cmd.Start())
	release = func() {
		input.Close()
		cmd.Wait()
	}
	l.t.Cleanup(release)
	line, _ := bufio.NewReader(output).ReadString('\n')
	if line != "ready\n" {
		release()
		l.t.Fatalf("%s: %s%s", cmd, line, &stderr)
	}
	return strconv.Itoa(cmd.Process.Pid), release
}

// boot starts a new machine. One with the same name is lost first, with its disk.
func (l *lab) boot(name string) {
	l.t.Helper()
	l.lose(name)
	must.OK(l.t, os.Mkdir(filepath.Join(l.homes, name), 0o700))
	var hosts strings.Builder
	for host, address := range addresses {
		fmt.Fprintln(&hosts, address, host)
	}
	args := []string{"--net", "--mount", "--uts", "--pid", "--fork", "--mount-proc",
		"bash", "testdata/boot.sh", name, hosts.String(), l.homes, repository}
	m := &machine{shells: map[string]*shell{}}
	m.pid, m.powerOff = l.hold(append(args, l.programs...)...)
	l.machines[name] = m
	l.t.Cleanup(func() {
		if l.t.Failed() && l.machines[name] == m { // its logs end with its mount namespace
			if err := os.CopyFS(filepath.Join(l.t.ArtifactDir(), name), os.DirFS("/proc/"+m.pid+"/root/var/log")); err != nil {
				l.t.Logf("keeping the logs of %s: %v", name, err)
			}
		}
	})

	// A new machine keeps the hardware address of the old one, which the others still have cached.
	address := addresses[name]
	hardware := append(net.HardwareAddr{2, 0}, net.ParseIP(address).To4()...)
	l.ip(l.network, fmt.Sprintf("link add port%s master lan up type veth peer name eth0 address %s netns %[1]s", m.pid, hardware))
	l.ip(m.pid, "link set lo up\naddress add "+address+"/8 dev eth0\nlink set eth0 up")
}

// lose ends a machine for good, if it exists.
func (l *lab) lose(name string) {
	m := l.machines[name]
	if m == nil {
		return
	}
	l.ip(m.pid, "link delete eth0")
	m.powerOff()
	delete(l.machines, name)
	must.OK(l.t, os.RemoveAll(filepath.Join(l.homes, name)))
}

// ip runs commands of ip(8) in the network namespace of a process.
func (l *lab) ip(pid, commands string) {
	l.t.Helper()
	cmd := exec.Command("nsenter", "--target", pid, "--net", "ip", "-batch", "-")
	cmd.Env, cmd.Stdin = environment, strings.NewReader(commands+"\n")
	harness.Output(l.t, cmd)
}

// shell returns a terminal of a machine, and opens it at its first use.
func (l *lab) shell(name, terminal string) *shell {
	l.t.Helper()
	m := l.machines[name]
	if m == nil {
		l.t.Fatalf("this test has no machine %s", name)
	}
	if m.shells[terminal] == nil {
		m.shells[terminal] = openShell(l.t, name, m)
	}
	return m.shells[terminal]
}

// do runs a script on machines, for what a page takes as given or what happens to its reader.
func (l *lab) do(script string, names ...string) {
	l.t.Helper()
	for _, name := range names {
		l.shell(name, "").runScript("the test's script", script)
	}
}
