package e2e

import (
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"
)

const (
	// lastRelease is the commit of 0.10.0. run.sh builds its programs.
	lastRelease = "4f85c980"

	replicas   = "kubectl get statefulset/kvorum -o jsonpath={.spec.replicas}"
	secret     = "kubectl get secret/kvorum -o jsonpath='{.metadata.uid} {.data}'"
	awaitUsers = "\nkubectl wait --for=condition=complete job --selector app.kubernetes.io/component=users --timeout=5m"
	password   = "kubectl get secret/kvorum -o go-template='{{.data.password | base64decode}}'"
)

// checkOut extracts the directory deploy of a release to ./release.
func checkOut(release string) string {
	return `mkdir release && git -C "$REPOSITORY" archive ` + release + " deploy | tar -x -C release\n"
}

// The last release gets this chart, is rolled back, and then gets the chart and these programs, while clients write.
func testUpgrade(t *testing.T, c *cluster) {
	const release = lastRelease
	sh, k := c.shell(t, "upgrade"), startKubelet(t, c, "upgrade")
	sh.run(checkOut(release))
	k.locked(func() { k.images["kvorum:"+release] = filepath.Join(c.bin, "releases", lastRelease) })

	sh.run("helm install kvorum release/deploy/kubernetes/chart" + onlyNodes + ",image=kvorum:" + release + awaitUsers + rollout)
	cl := k.connect(nats.UserInfo("root", sh.run(password)))
	w := startWrites(t, cl)
	const identity = "kubectl get statefulset/kvorum pvc/data-kvorum-0 -o jsonpath={..metadata.uid}\n" + secret
	before := sh.run(identity)
	for _, step := range []string{helmUpgrade + " --dry-run=client", helmUpgrade, "helm rollback kvorum 1", helmUpgrade + " --set image=kvorum:2"} {
		sh.run(step + rollout)
		k.awaitVoters(cl, 3)
		w.awaitProgress()
		sh.expect(identity, before)
	}
	w.check()
}

// A Job generates the secrets once, whether Helm can see the cluster or not.
func testGeneratedSecret(t *testing.T, c *cluster) {
	sh, k := c.shell(t, "generated"), startKubelet(t, c, "generated")
	const (
		values      = " kvorum deploy/kubernetes/chart" + onlyNodes + ",nodes=1"
		apply       = ` --namespace "$NAMESPACE" | kubectl apply --warnings-as-errors -f -`
		awaitSecret = "\nkubectl wait --for=condition=complete job --selector app.kubernetes.io/component=secret --timeout=5m"
	)
	sh.run("helm template" + values + apply + awaitUsers)
	before := sh.run(secret)
	sh.run("helm template" + values + ",image=kvorum:2" + apply + awaitSecret + awaitUsers + rollout)
	sh.expect(secret, before)

	sh.run("kubectl delete statefulset,deployment,service,job,pdb,serviceaccount,role,rolebinding --selector app.kubernetes.io/instance=kvorum --cascade=foreground")
	sh.run("helm install" + values + "\n" + helmUpgrade + " --dry-run=client\n" + helmUpgrade + "\nhelm rollback kvorum 1" + awaitUsers + rollout)
	sh.expect(secret, before)
	k.awaitVoters(k.connect(nats.UserInfo("root", sh.run(password))), 1)
}

// Helm upgrades a release that kubectl has scaled.
func testKubectlScale(t *testing.T, c *cluster) {
	sh := c.shell(t, "server-side")
	sh.run(checkOut(lastRelease) + "helm install kvorum release/deploy/kubernetes/chart" + onlyNodes)
	sh.run(helmUpgrade + " --set nodes=4")
	sh.run("kubectl scale statefulset/kvorum --replicas=5\n" + helmUpgrade + " --set image=kvorum:2")
	sh.expect(replicas, "5")
	sh.fails(helmUpgrade+" --set nodes=7", "conflict")
	sh.run(helmUpgrade + " --set nodes=7 --force-conflicts")
	sh.expect(replicas, "7")
	sh.fails(helmUpgrade+" --set restore.file=monday.backup,backup.claim=backups", "for helm template only")

	sh = c.shell(t, "client-side") // as Helm 3 does it
	sh.run(checkOut(lastRelease) + "helm install kvorum release/deploy/kubernetes/chart --server-side=false" + onlyNodes + "\n" + helmUpgrade)
	sh.run("kubectl scale statefulset/kvorum --replicas=5\n" + helmUpgrade + " --set image=kvorum:2")
	sh.expect(replicas, "3")
}

// The plain manifests replace those of the release, and are admitted without a warning.
func testManifests(t *testing.T, c *cluster) {
	sh := c.shell(t, "manifests")
	sh.run(checkOut(lastRelease) + `kubectl apply -f release/deploy/kubernetes/kvorum.yaml
		kubectl apply --warnings-as-errors -f deploy/kubernetes/kvorum.yaml -f deploy/kubernetes/restore.yaml`)

	// The manifests take another image once their Job has finished.
	sh, k := c.shell(t, "next-image"), startKubelet(t, c, "next-image")
	sh.run(`kubectl create secret generic kvorum --from-literal=cluster=a-secret-that-is-long-enough-for-the-test --from-literal=password=password
		sed -E 's/^  replicas: 3/  replicas: one/; s/^  replicas: [0-9]+/  replicas: 0/; s/replicas: one/replicas: 1/' deploy/kubernetes/kvorum.yaml >small.yaml
		kubectl apply -f small.yaml
		kubectl wait --for=delete job/kvorum-users --timeout=5m
		sed 's/image: kvorum:dev/image: kvorum:2/' small.yaml | kubectl apply -f -` + rollout)
	k.awaitVoters(k.connect(nats.UserInfo("root", "password")), 1)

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
