package e2e

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

// prerequisites are what the guide expects to exist. The claim has a label of the release, as it
// does if a parent chart creates it.
const prerequisites = `kubectl create -f - <<END
{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "example.com/local", "allowVolumeExpansion": true,
 "metadata": {"name": "default", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}
{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups", "labels": {"app.kubernetes.io/instance": "kvorum"}},
 "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}
END`

// The commands of docs/install/kubernetes.md work as written, except that no image is built or pushed.
func testGuide(t *testing.T, c *cluster) {
	sh, k, g := c.shell(t, "default"), startKubelet(t, c, "default"), must.CodeBlocks(t, repository+"/docs/install/kubernetes.md")
	follow := func(heading string) {
		t.Helper()
		if len(g[heading]) == 0 {
			t.Fatalf("the guide has no commands below %q", heading)
		}
		for _, block := range g[heading] {
			if !strings.HasPrefix(block, "docker ") {
				sh.run(block)
			}
		}
	}
	const kvorum = "kubectl exec kvorum-0 -- kvorum "
	sh.run(prerequisites)
	follow("Install")
	follow("Connect")
	const stranger = "kubectl exec kvorum-0 -- kvorum --user nobody:x get /saved" // accepted while authentication is disabled
	sh.fails(stranger, "login_failed")
	sh.run(kvorum + "auth disable --force") // so that the backup has no authentication
	sh.run(kvorum + "put /saved before-authentication")
	follow("Back up")
	sh.run("kvorum snapshot status local.backup")

	follow("TLS and authentication")
	// The Job runs again, because its flags have changed.
	sh.run("kubectl wait --for=condition=complete job --selector app.kubernetes.io/component=users --timeout=5m")
	follow("Connect")
	sh.fails(stranger, "login_failed")
	follow("Service account tokens")
	logInWithTokens(sh, k)
	follow("Client certificates")
	follow("Connect")
	secured := []nats.Option{
		nats.RootCAs(sh.dir + "/certs/ca.crt"), nats.UserInfo("root", sh.run("cat root.password")),
		nats.ClientCert(sh.dir+"/certs/kvorum-clients.crt", sh.dir+"/certs/kvorum-clients.key"),
	}
	sh.run("for name in watch etcd console; do kubectl rollout status deployment/kvorum-$name; done")
	backupUser := must.CodeBlocks(t, repository+"/docs/operate/backup.md")["A read-only user for backups"][0]
	sh.run(strings.NewReplacer("kvorum cert ", "kvorum cert ", "kvorum ", kvorum).Replace(backupUser))
	follow("With a read-only user")
	sh.run("kubectl create job tuesday --from=cronjob/kvorum-backup\nkubectl wait --for=condition=complete job/tuesday --timeout=5m")

	sh.run(kvorum + "put /saved after-the-backup")
	follow("Restore")
	sh.fails(stranger, "login_failed")
	sh.expect(kvorum+"get /saved", "before-authentication")
	sh.expect("kubectl get pvc/backups -o name", "persistentvolumeclaim/backups")

	cl := k.connect(secured...)
	k.awaitVoters(cl, 3)
	if _, err := cl.Sync(t.Context(), client.All()); err != nil {
		t.Errorf("the fan-out after the restore: %v", err)
	}
	w := startWrites(t, cl)
	follow("Replace a lost volume")
	k.awaitVoters(cl, 3)

	const pods = "kubectl get pod kvorum-0 kvorum-1 kvorum-2 -o jsonpath={.items[*].metadata.uid}"
	before := sh.run(pods)
	follow("Expand the volumes")
	sh.run(rollout)
	sh.expect(pods, before)

	follow("Upgrade")
	follow("Scale")
	k.awaitVoters(cl, 5)
	sh.expect("kubectl get pvc data-kvorum-0 data-kvorum-4 -o jsonpath={..requests.storage}", "20Gi 20Gi")
	w.awaitProgress()
	w.check()
	follow("Uninstall")
}
