package manual

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"runtime"
	"strings"
	"testing"

	"filippo.io/age"
	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/s3test"
	"github.com/kvorum/kvorum/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

const installGuide = "docs/install/machines.md"

// The steps of the restore procedure.
const (
	backupGuide      = "docs/operate/backup.md"
	moveDataAside    = "2. Stop the nodes, and move their data aside"
	listNodes        = "3. List the nodes of the new cluster"
	restoreFirstNode = "4. Restore on the first node"
	startRestored    = "5. Start the nodes, and check"
)

const (
	membershipGuide = "docs/operate/membership.md"
	growSingleNode  = "Grow a single node"
)

// prepareNodes are the steps of the installation guide before the nodes start.
var prepareNodes = []string{"1. Install the package", "2. Share a secret", "3. Configure the services", "4. Set up TLS"}

const startCluster = "5. Start the cluster"

var nodes = []string{"node-1", "node-2", "node-3"}

// installSecure follows the installation guide, on which the other operating guides build.
func installSecure(t *testing.T) *lab {
	t.Helper()
	l := newLab(t, "admin", "node-1", "node-2", "node-3")
	l.open(installGuide).followRest()
	return l
}

// TestSettings follows the short pages that only need a running cluster.
func TestSettings(t *testing.T) {
	needs(t, "curl")
	l := installSecure(t)
	l.open("docs/operate/monitoring.md").followRest()

	l.open("docs/use/console.md").followRest()
	l.do("until curl -sL 127.0.0.1:4280 | grep 'type=\"password\"'; do sleep 0.2; done", "node-1")

	l.open("docs/operate/zones.md").followRest()
	// The masks of the output hide which node is the leader.
	l.do("until curl -s 10.0.0.2:9100/metrics | grep -x 'kvorum_raft_is_leader 1'; do sleep 0.2; done", "admin")

	l.do(`for user in app alice; do
			(umask 077; echo "password of $user" >$user.password)
			kvorum user add $user --new-password-file $user.password
		done
		kvorum cert user alice`, "admin")
	revision := newMask(`^true \d+ `, "true REVISION ")
	used := newMask(`^((connections to|watches on) this node \d+|leases \d+) \d+$`, "$1 USED")
	l.open("docs/operate/sharing.md", revision, used).followRest()

	l.do("unset KVORUM_SERVER KVORUM_CLI_CA_FILE KVORUM_CLI_CERT_FILE KVORUM_CLI_KEY_FILE", "admin")
	l.open("docs/use/connecting.md", revision).followRest()
}

func TestRestore(t *testing.T) {
	l := installSecure(t)
	guide := l.open(backupGuide)
	guide.follow("Save")
	l.do("kvorum put /db/primary wrong", "admin")
	// The nodes have the settings of a cluster that has grown.
	l.do(`sed -i 's|^peers.*|join = tls://10.0.0.1:4222,tls://10.0.0.2:4222|' /etc/kvorum/node.conf`, nodes...)
	guide.follow("1. Verify the backup", moveDataAside, listNodes, restoreFirstNode, startRestored)
	l.do("ls /var/lib/kvorum-old.*/LINEAGE", nodes...)
	// The fan-outs kept running.
	l.do("kvorum watch /after --from $(kvorum put /after yes) --limit 1", "admin")
}

func TestRestoreWithoutAMachine(t *testing.T) {
	l := installSecure(t)
	l.do("kvorum snapshot save monday.backup; scp monday.backup node-1:restore.backup", "admin")
	l.lose("node-3")
	restore := l.open(backupGuide).replacing("node-1, node-2 and node-3", "node-1 and node-2")
	restore.follow(moveDataAside, "If a machine is gone", restoreFirstNode)
	l.do("systemctl start kvorum-node", "node-1")
	l.do("kvorum get /db/primary; kvorum watch /after --from $(kvorum put /after yes) --limit 1", "admin")
	l.open(membershipGuide).replacing("node-1, node-2 and node-3", "node-1 and node-2").follow(growSingleNode)
	l.do("until kvorum member list | grep '^node-2 *voter'; do sleep 0.2; done", "admin")
}

func TestGrowingASingleNode(t *testing.T) {
	l := newLab(t, "admin", "node-1", "node-2", "node-3")
	installation := l.open(installGuide)
	installation.follow(prepareNodes...)
	l.do("sed -i '/^peers/s/,.*//' /etc/kvorum/node.conf; systemctl enable --now kvorum-node", "node-1")
	const kvorum = "kvorum --server tls://10.0.0.1:4222 --ca-file certs/ca.crt --cert-file certs/node-1.crt --key-file certs/node-1.key "
	l.do(kvorum+"put /before growing", "admin")
	l.open(membershipGuide).follow(growSingleNode)
	l.do("until [ $("+kvorum+"member list | grep -cE ' (leader|voter) ') = 3 ]; do sleep 0.2; done", "admin")

	// With those settings, the first node finds the cluster after it has lost its disk.
	l.do("systemctl stop kvorum-node; find /var/lib/kvorum -mindepth 1 -delete; systemctl start kvorum-node", "node-1")
	l.do("until "+kvorum+"status --check --node node-1; do sleep 0.2; done; "+kvorum+"get /before", "admin")
}

func TestRestoreDrill(t *testing.T) {
	l := installSecure(t)
	l.open(backupGuide).follow("Save", "Practise a restore")
}

// The machines are new, so they have no data directory yet.
func TestRestoreFromObjectStorage(t *testing.T) {
	l := installSecure(t)
	key, credentials := must.In(t).Get(age.GenerateX25519Identity()), l.serveS3()
	l.do(credentials+"kvorum snapshot save s3://backups/kvorum --encrypt-to "+key.Recipient().String(), "admin")
	l.do("rm -r certs", "admin")
	for _, name := range nodes {
		l.boot(name)
	}
	l.open(installGuide).follow(prepareNodes...)
	l.do(credentials+"(umask 077; echo "+key.String()+" >backup.key)", "node-1")
	l.open(backupGuide).follow(moveDataAside, listNodes, "From object storage", startRestored)
}

// serveS3 offers an object store at an address of admin, and returns the commands that select it.
func (l *lab) serveS3() (exports string) {
	l.t.Helper()
	var endpoint string
	for _, variable := range s3test.Start(l.t).Env() {
		name, value, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(value, "http://") {
			endpoint, value = value, "http://"+addresses["admin"]+":9000"
		}
		exports += fmt.Sprintf("export %s='%s'\n", name, value)
	}
	proxy := &http.Server{Handler: httputil.NewSingleHostReverseProxy(must.In(l.t).Get(url.Parse(endpoint)))}
	go proxy.Serve(l.listen("admin", ":9000"))
	l.t.Cleanup(func() { proxy.Close() })
	return exports
}

// listen opens a port on a machine.
func (l *lab) listen(name, address string) net.Listener {
	l.t.Helper()
	return inNetwork(l, name, func() (net.Listener, error) { return net.Listen("tcp4", address) })
}

// inNetwork opens a socket on a machine.
func inNetwork[T any](l *lab, name string, open func() (T, error)) T {
	l.t.Helper()
	namespace := must.In(l.t).Get(os.Open("/proc/" + l.machines[name].pid + "/ns/net"))
	defer namespace.Close()
	runtime.LockOSThread() // if the test fails before the unlock, the thread ends with it
	own := must.In(l.t).Get(os.Open("/proc/thread-self/ns/net"))
	defer own.Close()
	must.OK(l.t, unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET))
	socket, err := open()
	must.OK(l.t, unix.Setns(int(own.Fd()), unix.CLONE_NEWNET))
	runtime.UnlockOSThread()
	must.OK(l.t, err)
	return socket
}

func TestLostMajority(t *testing.T) {
	l := installSecure(t)
	l.do("kvorum get /db/primary --server tls://10.0.0.3:4222; until kvorum status --check --node node-3; do sleep 0.2; done", "admin")
	// The survivor has the settings of a node that replaced another one.
	l.do(`sed -i 's|^peers.*|join = tls://10.0.0.1:4222\nreplaces = node-0\nadvertise = 10.0.0.3|' /etc/kvorum/node.conf
		cp /etc/kvorum/node.conf joined.conf`, "node-3")
	l.lose("node-1")
	l.lose("node-2")
	recovery := l.open("docs/operate/lost-majority.md")
	recovery.follow("1. Confirm the loss", "2. Save and verify the survivor's data")
	l.boot("node-1")
	l.boot("node-2")
	recovery.follow("3. Prepare the settings", "4. Set up two new machines")
	// With those settings unchanged, a restore fails, and with peers added it warns. The survivor's address is foreign only on another machine.
	const restore = `if kvorum-node restore restore.backup --config joined.conf --data-dir trial; then false; fi
		kvorum-node restore restore.backup --config joined.conf --data-dir trial --peers "$(hostname)=10.0.0.9:7000" 2>warnings
		grep 'join or replaces' warnings
		`
	l.do("scp node-3:joined.conf .\n"+restore+"grep 'advertise is not' warnings", "node-1")
	l.do("scp node-1:restore.backup .\n"+restore+"if grep advertise warnings; then false; fi", "node-3")
	recovery.followRest()
}

// installWithoutTLS follows the installation guide until the nodes run, with a gateway and the console. The script settings
// runs on each node before it starts. tests/packages runs the same steps with systemd.
func (l *lab) installWithoutTLS(settings string) {
	l.t.Helper()
	guide := l.open(installGuide)
	guide.follow(prepareNodes[:3]...)
	l.do(settings, nodes...)
	guide.follow(startCluster)
	optional := l.indentedBlocks("Optional services")
	l.do(optional[1]+optional[2], "node-3")
}

// indentedBlocks returns the commands below a heading of the installation guide that only some of its readers run.
func (l *lab) indentedBlocks(heading string) []string {
	return must.CodeBlocks(l.t, repository+"/"+installGuide)[heading]
}
