package packages

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestPackages(t *testing.T) {
	withMachines := os.Getenv("KVORUM_TEST_PACKAGES") != ""
	root := filepath.Join(t.TempDir(), "root")
	var installed chan error
	if withMachines {
		installed = debian(root)
	}
	dir := build(t, ours)
	t.Run("same bytes", func(t *testing.T) {
		t.Parallel()
		sameBytes(t, dir)
	})
	t.Run("machines", func(t *testing.T) {
		t.Parallel()
		if !withMachines {
			t.Skip("needs root, mmdebstrap, systemd-nspawn and ip: set KVORUM_TEST_PACKAGES=1, as make test-release does where they are")
		}
		old := build(t, "_"+runtime.GOARCH+".deb", "--version", "v0.0.0-0")
		must.OK(t, <-installed)
		machines(t, newLab(t, root), old, dir)
	})
}

// machines takes the steps of the manual with the package in one folder, and updates to that
// in another.
func machines(t *testing.T, l *lab, old, update string) {
	steps := readManual(t, "install/machines.md")
	nodes := []*machine{l.boot(t, "node-1", "10.0.0.1"), l.boot(t, "node-2", "10.0.0.2"), l.boot(t, "node-3", "10.0.0.3")}
	client := l.boot(t, "node-4", "10.0.0.4")

	install := steps.scripts(t, "1. Install the package", 1)[0]
	secret := steps.scripts(t, "2. Share a secret", 2)
	configure := steps.scripts(t, "3. Configure the services", 2)
	start := steps.scripts(t, "5. Start the cluster", 2)
	// The client stands for the machine admin. The machines have no SSH, so the test copies the secret.
	shared := client.run(t, "scp() { :; }\n"+secret[0]+"cat certs/cluster.secret")
	startNode := "cat >cluster.secret\n" + secret[1] + configure[0] + start[0]
	for _, m := range append(nodes, client) {
		m.give(t, old)
		m.run(t, install)
		m.isQuiet(t)
	}
	// The figure in docs/reference/deployment.md, times ten.
	for _, name := range []string{"node", "watch", "etcd", "console"} {
		client.run(t, "systemd-analyze security --no-pager --offline=true --threshold=12 kvorum-"+name+".service")
	}
	if out := client.run(t, foreignUnit); out != "DropInPaths=\n" {
		t.Errorf("the package changes an administrator's own unit: %s", out)
	}
	for _, m := range nodes {
		m.answer(t, startNode, shared)
	}
	for _, m := range nodes[:2] {
		m.run(t, configure[1]+start[1])
	}
	logIn := steps.scripts(t, "Without TLS", 2)
	nodes[0].run(t, "systemctl start kvorum-node") // which waits until it serves
	client.run(t, logIn[0])
	servers, _, _ := strings.Cut(logIn[0], "\n")
	use := servers + "\n" + logIn[1]
	if out := client.run(t, use); !strings.Contains(out, "put /db/primary 10.0.0.6") {
		t.Fatalf("%s", out)
	}
	more := steps.scripts(t, "Optional services", 3)
	nodes[0].run(t, more[0])
	nodes[2].run(t, more[1])
	nodes[0].run(t, more[2])

	nodes[0].run(t, crashAndAwaitRestart)
	nodes[0].run(t, syncUnit) // it keeps running, so the update must restart it too

	// Clients notice nothing of an update.
	connect, _, _ := strings.Cut(use, "\nkvorum ")
	written := make(chan func(t *testing.T) string)
	go func() {
		out, err := client.try(connect+"\ni=0; while [ ! -e enough ]; do i=$((i+1)); kvorum put /count $i >/dev/null; done; echo $i", "")
		written <- func(t *testing.T) string {
			if err != nil {
				t.Error(err)
			}
			return out
		}
	}()
	for _, m := range nodes {
		before := m.run(t, running)
		m.give(t, update)
		m.run(t, readManual(t, "operate/upgrade.md").scripts(t, "With the packages", 1)[0])
		if after := m.run(t, running); len(strings.Fields(after)) != len(strings.Fields(before)) || strings.Contains(after, "deleted") {
			t.Errorf("%s ran %s, and after the update it runs %s", m.name, before, after)
		}
	}
	client.run(t, "touch enough")
	last := (<-written)(t)
	if out := client.run(t, connect+"\nkvorum get /count; kvorum get /db/primary"); out != last+"10.0.0.6\n" {
		t.Errorf("after the update there is %q, and %q was written", out, last)
	}

	// A fourth machine takes the same steps.
	client.answer(t, startNode+"systemctl start kvorum-node", shared) // which waits until it serves
	if out := client.run(t, "kvorum member list --secret-file /etc/kvorum/cluster.secret"); !strings.Contains(out, "node-4") {
		t.Errorf("no member has the name of the fourth machine:\n%s", out)
	}
	client.run(t, "apt-get purge -y kvorum")
	client.isQuiet(t)
	client.run(t, "[ ! -e /etc/kvorum ] && ls /var/lib/kvorum/*")
}

// foreignUnit prints the drop-ins of a unit that is not the package's but has its prefix.
const foreignUnit = `printf '[Service]\nType=oneshot\nExecStart=/bin/true\n' >/etc/systemd/system/kvorum-nightly.service
systemctl daemon-reload
systemctl show --property DropInPaths kvorum-nightly.service
rm /etc/systemd/system/kvorum-nightly.service
systemctl daemon-reload`

// syncUnit runs the template unit with the example's quoting, and waits for its reload.
const syncUnit = `mkdir /etc/kvorum/sync
echo '{{get "primary"}}' >/etc/db.tmpl
sed -e 's|^PREFIX=.*|PREFIX=/db/|; s|^DIR=.*|DIR="/etc/my db"|; s|/etc/haproxy/haproxy.tmpl|/etc/db.tmpl|' \
	-e 's|haproxy -c -f|test -s|; s|systemctl try-reload-or-restart haproxy|cp "$KVORUM_DIR/haproxy.cfg" /run/reloaded|' \
	-e 's|127.0.0.1|10.0.0.1|; s|^OPTIONS=.|&--secret-file /etc/kvorum/cluster.secret |' /usr/share/kvorum/sync.conf >/etc/kvorum/sync/db.conf
systemctl enable --now kvorum-sync@db
for _ in $(seq 900); do
	grep -qsx 10.0.0.6 /run/reloaded && exit 0
	sleep 0.2
done
exit 1`

// crashAndAwaitRestart crashes the node, whose memory must be excluded from core dumps.
const crashAndAwaitRestart = `pid=$(systemctl show --property MainPID --value kvorum-node)
grep -E '^Max core file size +0 +0 ' /proc/$pid/limits
grep -x 00000000 /proc/$pid/coredump_filter
kill -BUS $pid
for _ in $(seq 600); do
	[ $(systemctl show --property MainPID --value kvorum-node) != $pid ] && systemctl is-active --quiet kvorum-node && exit 0
	sleep 0.2
done
exit 1`

// running prints the program of each service that runs; the kernel notes if its file has
// been replaced since.
const running = `for pid in $(systemctl show --property MainPID --value 'kvorum-*.service'); do
	[ $pid = 0 ] || readlink /proc/$pid/exe | tr ' ' '-'
done`

// isQuiet checks that nothing of the package runs, or listens.
func (m *machine) isQuiet(t *testing.T) {
	t.Helper()
	if out := m.run(t, `systemctl list-units --plain --no-legend 'kvorum-*'; awk '$4 == "0A"' /proc/net/tcp /proc/net/tcp6`); out != "" {
		t.Errorf("%s is not as quiet as before the installation: %s", m.name, out)
	}
}

// ours are parts of the names of the files for this machine.
var ours = map[string]string{
	"amd64": "linux-amd64,_amd64.deb,x86_64.rpm",
	"arm64": "linux-arm64,_arm64.deb,aarch64.rpm",
}[runtime.GOARCH]

// build makes files of the release, and returns their folder.
func build(t *testing.T, only string, flags ...string) string {
	dir := t.TempDir()
	args := append([]string{"-C", "../../tools/dist", "run", ".", "--out", dir, "--only", only}, flags...)
	host(t, []string{"GOWORK=off"}, "go", args...)
	return dir
}

// give puts the package in a folder where an administrator would have copied it, in place of
// an older one.
func (m *machine) give(t *testing.T, dir string) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "*.deb"))
	if err != nil || len(found) != 1 {
		t.Fatalf("packages: %v, %v", found, err)
	}
	content, err := os.ReadFile(found[0])
	must.OK(t, err)
	m.run(t, "rm -f kvorum_*")
	must.OK(t, os.WriteFile(filepath.Join(m.root, "root", filepath.Base(found[0])), content, 0o644))
}
