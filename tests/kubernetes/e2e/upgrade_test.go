package e2e

import (
	"path/filepath"
	"testing"
)

const (
	// lastRelease is the commit of 0.9.0. run.sh builds its node.
	lastRelease = "4c8c1b0e"

	replicas = "kubectl get statefulset/kvorum -o jsonpath={.spec.replicas}"
)

// checkOut extracts the directory deploy of a release to ./release.
func checkOut(release string) string {
	return `mkdir release && git -C "$REPOSITORY" archive ` + release + " deploy | tar -x -C release\n"
}

// The last release gets this chart and then these programs, while clients write.
func testUpgrade(t *testing.T, c *cluster) {
	const release = lastRelease
	sh, k := c.shell(t, "upgrade"), startKubelet(t, c, "upgrade")
	sh.run(checkOut(release))
	k.locked(func() { k.images["kvorum:"+release] = filepath.Join(c.bin, "releases", lastRelease) })

	sh.run("helm install kvorum release/deploy/kubernetes/chart" + onlyNodes + ",image=kvorum:" + release + rollout)
	cl := k.connect()
	w := startWrites(t, cl)
	const identity = "kubectl get statefulset/kvorum secret/kvorum pvc/data-kvorum-0 -o jsonpath='{..metadata.uid} {..data.cluster}'"
	before := sh.run(identity)
	sh.fails(helmUpgrade, "choose who may connect")
	for _, flags := range []string{" --set allowAnonymous=true", " --set image=kvorum:2"} {
		sh.run(helmUpgrade + flags + rollout)
		k.awaitVoters(cl, 3)
		w.awaitProgress()
	}
	sh.expect(identity, before)
	w.check()
}

// Helm upgrades a release that kubectl has scaled.
func testKubectlScale(t *testing.T, c *cluster) {
	sh := c.shell(t, "server-side")
	sh.run(checkOut(lastRelease) + "helm install kvorum release/deploy/kubernetes/chart" + onlyNodes)
	sh.run(helmUpgrade + " --set nodes=4,allowAnonymous=true")
	sh.run("kubectl scale statefulset/kvorum --replicas=5\n" + helmUpgrade + " --set image=kvorum:2")
	sh.expect(replicas, "5")
	sh.fails(helmUpgrade+" --set nodes=7", "conflict")
	sh.run(helmUpgrade + " --set nodes=7 --force-conflicts")
	sh.expect(replicas, "7")
	sh.fails(helmUpgrade+" --set restore.file=monday.backup,backup.claim=backups", "for helm template only")

	sh = c.shell(t, "client-side") // as Helm 3 does it
	sh.run(checkOut(lastRelease) + "helm install kvorum release/deploy/kubernetes/chart --server-side=false" + onlyNodes + "\n" + helmUpgrade + " --set allowAnonymous=true")
	sh.run("kubectl scale statefulset/kvorum --replicas=5\n" + helmUpgrade + " --set image=kvorum:2")
	sh.expect(replicas, "3")
}

// The plain manifests replace those of the release, and are admitted without a warning.
func testManifests(t *testing.T, c *cluster) {
	sh := c.shell(t, "manifests")
	sh.run(checkOut(lastRelease) + `kubectl apply -f release/deploy/kubernetes/kvorum.yaml
		kubectl apply --warnings-as-errors -f deploy/kubernetes/kvorum.yaml -f deploy/kubernetes/restore.yaml`)

	// Every kind of object of the last release can be updated.
	c.shell(t, "all-objects").run(checkOut(lastRelease) + `helm install kvorum release/deploy/kubernetes/chart -f - <<-END
		{root: root, networkPolicy: true, tls: {nodes: a, gateways: b, clients: c, gatewaysCRL: d},
		 backup: {claim: backups, schedule: "@daily", follow: true, verifySchedule: "@daily"}}
		END
		` + helmUpgrade + "\nhelm rollback kvorum")

	c.shell(t, "openshift").run(`helm template kvorum deploy/kubernetes/chart -f - <<-END | kubectl apply --warnings-as-errors -f -
		podSecurityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
		root: kvorum-root
		networkPolicy: true
		backup: {claim: backups, schedule: "0 3 * * *"}
		restore: {file: monday.backup}
		END`)
}
