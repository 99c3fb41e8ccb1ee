package manual

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// addEtcd gives later machines etcd, etcdctl and etcdutl. It builds the versions that tools/bench
// pins, unless KVORUM_TEST_ETCD names a directory that has them.
func (l *lab) addEtcd() {
	l.t.Helper()
	dir, names := os.Getenv("KVORUM_TEST_ETCD"), []string{"etcd", "etcdctl", "etcdutl"}
	if dir == "" {
		dir = l.t.TempDir()
		for _, name := range names {
			program, err := harness.EtcdProgram(name)
			must.OK(l.t, err)
			must.OK(l.t, os.Symlink(program, filepath.Join(dir, name)))
		}
	}
	for _, name := range names {
		l.programs = append(l.programs, filepath.Join(dir, name))
	}
}

// These scripts do what the kubelet does when etcd's manifest appears and disappears.
const (
	startEtcd = `flags=$(sed 's/^ *- //' /etc/kubernetes/manifests/etcd.yaml)
		etcd $flags >>/var/log/etcd.log 2>&1 & etcd=$!`
	stopEtcd = `test ! -e /etc/kubernetes/manifests/etcd.yaml; kill -9 $etcd; wait $etcd || true`
)

// etcdctlAtEtcd is what an API server does before the migration, with the certificate that it has.
const etcdctlAtEtcd = `etcdctl --endpoints https://127.0.0.1:2379 --cacert /etc/kubernetes/pki/etcd/ca.crt \
	--cert /etc/kubernetes/pki/apiserver-etcd-client.crt --key /etc/kubernetes/pki/apiserver-etcd-client.key `

func TestEtcd(t *testing.T) {
	needs(t, "openssl", "curl")
	l := newLab(t, "admin", "node-1", "node-2", "node-3")
	l.addEtcd()
	controlPlane := []string{"cp-1", "cp-2", "cp-3"}
	for _, name := range controlPlane {
		l.boot(name)
	}
	l.do(string(must.ReadFile(t, "testdata/kubeadm.sh")), "admin")
	l.do("mv kubernetes /etc/\n"+startEtcd, controlPlane...)
	l.do("until "+etcdctlAtEtcd+"endpoint health; do sleep 0.2; done\n"+
		"for key in default kube-public kube-system; do "+etcdctlAtEtcd+"put /registry/namespaces/$key x; done", "cp-1")
	l.open(installGuide).follow(prepareNodes...)

	l.open("docs/reference/etcd-compatibility.md").follow("The gateway key")
	migration := l.open("docs/install/from-etcd.md")
	migration.follow("2. Prepare the gateways", "3. Copy while etcd serves")
	// The import records this write, so the backup ends with an event instead of a snapshot.
	l.do(etcdctlAtEtcd+"put /registry/leases/kube-node-lease/cp-1 x", "cp-1")
	migration.follow("4. Stop the API servers", "5. Start Kvorum", "6. Compare the stores")
	const replace = "7. Replace etcd with the gateways"
	migration.followNext(replace)
	l.do(stopEtcd, controlPlane...)
	migration.follow(replace)
	migration.follow("8. Enable users, and check", "1. Stop the API servers, and export", "2. Restore on every member")
	l.do(startEtcd, controlPlane...)
	migration.followRest()

	// The cluster is now as the installation guide leaves it, so it can serve the other guide too.
	l.do("kvorum del --prefix /registry/", "admin")
	l.boot("cp-1")
	kubernetes := l.open("docs/install/kubernetes-on-kvorum.md")
	kubernetes.follow("1. Start a gateway beside each API server", "2. Create a user for the API server", "3. Configure Kubernetes")
	// No API server runs here. These are its writes, with the address and files that the page gave it.
	l.do(`setting() { sed -n "s/^ *$1: //p" kubeadm.yaml | tr -d '[] '; }
		for name in default kube-node-lease kube-public kube-system; do
			env -u ETCDCTL_CACERT -u ETCDCTL_CERT -u ETCDCTL_KEY etcdctl --endpoints $(setting endpoints) \
				--cacert $(setting caFile) --cert $(setting certFile) --key $(setting keyFile) put /registry/namespaces/$name x
		done`, "cp-1")
	kubernetes.followRest()
}
