package packages

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// lab is a network with machines, and with nothing else in it.
type lab struct {
	dir, root string // root is the file system that all machines begin with
	lan       string // network namespace with the bridge
	ends      string // of all names in this lab
}

// debian installs one in a folder, beside what the test does next. It mostly waits for
// downloads.
func debian(dir string) (installed chan error) {
	installed = make(chan error, 1)
	go func() {
		_, err := try(nil, "", "sh", "-c", `. /etc/os-release && exec mmdebstrap --variant=apt --include=systemd --dpkgopt=force-unsafe-io \
			--dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' "$VERSION_CODENAME" `+dir)
		installed <- err
	}()
	return installed
}

// newLab makes a network for machines that begin with the files in root.
func newLab(t *testing.T, root string) *lab {
	l := &lab{dir: t.TempDir(), root: root, ends: fmt.Sprint("-kv", os.Getpid())}
	l.lan = "lan" + l.ends
	l.namespace(t, l.lan)
	host(t, nil, "ip", "-n", l.lan, "link", "add", "bridge", "type", "bridge")
	host(t, nil, "ip", "-n", l.lan, "link", "set", "bridge", "up")
	return l
}

func (l *lab) namespace(t *testing.T, name string) {
	host(t, nil, "ip", "netns", "add", name)
	t.Cleanup(func() { host(t, nil, "ip", "netns", "delete", name) })
	host(t, nil, "ip", "-n", name, "link", "set", "lo", "up")
}

// machine is one that has booted.
type machine struct {
	name string
	root string
	pid  string // of its systemd
}

// boot starts a machine with an address, and waits until it is up.
func (l *lab) boot(t *testing.T, name, address string) *machine {
	m := &machine{name: name, root: filepath.Join(l.dir, name)}
	space := name + l.ends
	l.namespace(t, space)
	host(t, nil, "ip", "-n", l.lan, "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", space)
	host(t, nil, "ip", "-n", l.lan, "link", "set", name, "master", "bridge", "up")
	host(t, nil, "ip", "-n", space, "address", "add", address+"/24", "dev", "eth0")
	host(t, nil, "ip", "-n", space, "link", "set", "eth0", "up")

	upper, work := m.root+".upper", m.root+".work"
	for _, dir := range []string{m.root, upper, work} {
		must.OK(t, os.Mkdir(dir, 0o755))
	}
	host(t, nil, "mount", "-t", "overlay", "overlay", "-o", "lowerdir="+l.root+",upperdir="+upper+",workdir="+work, m.root)
	t.Cleanup(func() { host(t, nil, "umount", m.root) })

	must.OK(t, os.WriteFile(filepath.Join(m.root, "etc/hostname"), []byte(name+"\n"), 0o644))

	told, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(l.dir, name+".notify"), Net: "unixgram"})
	must.OK(t, err)
	defer told.Close()
	cmd := exec.Command("systemd-nspawn", "--quiet", "--boot", "--directory="+m.root, "--machine="+space,
		"--network-namespace-path=/run/netns/"+space, "--notify-ready=yes", "--register=no", "--keep-unit",
		"--resolv-conf=off", "--timezone=off", "--link-journal=no", "--console=pipe")
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+told.LocalAddr().String())
	harness.KillWithParent(cmd)
	var console bytes.Buffer
	cmd.Stdout, cmd.Stderr = &console, &console
	must.OK(t, cmd.Start())
	ended := make(chan struct{})
	go func() { cmd.Wait(); close(ended); told.Close() }()
	t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM) // the machine shuts down
		<-ended
	})
	datagram := make([]byte, 4096)
	for ready := false; !ready || m.pid == ""; {
		n, err := told.Read(datagram)
		if err != nil {
			<-ended
			t.Fatalf("%s does not boot: %v\n%s", name, err, &console)
		}
		for line := range strings.Lines(string(datagram[:n])) {
			line = strings.TrimSpace(line)
			ready = ready || line == "READY=1"
			if pid, found := strings.CutPrefix(line, "X_NSPAWN_LEADER_PID="); found {
				m.pid = pid
			}
		}
	}
	return m
}

// run has root type a script on the machine, and returns what it printed.
func (m *machine) run(t *testing.T, script string) string {
	t.Helper()
	return m.answer(t, script, "")
}

// answer is run for a script that asks for input.
func (m *machine) answer(t *testing.T, script, input string) string {
	t.Helper()
	out, err := m.try(script, input)
	if err != nil {
		t.Fatalf("on %s: %v\n%s", m.name, err, m.journal())
	}
	return out
}

func (m *machine) try(script, input string) (string, error) {
	return try([]string{"HOME=/root", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C", "DEBIAN_FRONTEND=noninteractive"}, input,
		"nsenter", "--target", m.pid, "--all", "--root", "bash", "-euc", "cd\n"+script)
}

// journal is what the services have logged last.
func (m *machine) journal() string {
	out, _ := m.try("journalctl --no-pager --output=short --lines=60 --unit='kvorum-*'; systemctl --no-pager status 'kvorum-*' || true", "")
	return out
}
