package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/client"
)

const (
	onlyNodes   = " --set fanouts=0,gateways=0,console=false"
	install     = "helm install kvorum deploy/kubernetes/chart" + onlyNodes + ",allowAnonymous=true"
	helmUpgrade = "helm upgrade kvorum deploy/kubernetes/chart --reuse-values"
	rollout     = "\nkubectl rollout status statefulset/kvorum"
	// crash kills containers, as the failure of a machine does.
	crash = "kubectl delete pod --force --grace-period=0 "
	// backupClaim creates the claim that the guide saves backups to.
	backupClaim = `kubectl create -f - <<END
{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
 "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}
END`
)

// A cluster goes from one node to five and back while clients write.
func testScale(t *testing.T, c *cluster) {
	sh, k := c.shell(t, "scale"), startKubelet(t, c, "scale")
	sh.run(install + ",nodes=1" + rollout)
	cl := k.connect()
	w := startWrites(t, cl)
	for _, n := range []int{3, 5, 3, 1, 3} { // the last step reuses the volumes of former members
		sh.run(fmt.Sprint("kubectl scale statefulset/kvorum --replicas=", n))
		k.awaitVoters(cl, n)
		w.awaitProgress()
	}
	w.check()
}

// A rolling update keeps the quorum while a node is down, and together with a scale-down.
func testRollingUpdate(t *testing.T, c *cluster) {
	sh, k := c.shell(t, "update"), startKubelet(t, c, "update")
	sh.run(install + rollout)
	cl := k.connect()
	w := startWrites(t, cl)

	k.block("kvorum-0", true)
	sh.run(crash + "kvorum-0")
	const uid = "kubectl get pod kvorum-2 -o jsonpath={.metadata.uid}"
	before := sh.run(uid)
	sh.run(helmUpgrade + " --set image=kvorum:2")
	k.awaitLog("kvorum-2", "delaying shutdown")
	w.awaitProgress()
	sh.expect(uid, before)
	k.block("kvorum-0", false)
	sh.run(rollout)
	k.awaitVoters(cl, 3)

	sh.run(helmUpgrade + " --set image=kvorum:3,nodes=1" + rollout)
	k.awaitVoters(cl, 1)
	for _, name := range []string{"kvorum-1", "kvorum-2"} {
		k.awaitLog(name, "has left the cluster")
	}
	w.awaitProgress()
	sh.run(helmUpgrade + " --set nodes=3" + rollout)
	k.awaitVoters(cl, 3)
	w.check()

	// Nodes that the quorum depends on do not delay the deletion of the cluster.
	k.block("kvorum-0", true)
	sh.run(crash + "kvorum-0\nkubectl delete statefulset/kvorum --cascade=foreground")
}

// Pods and volumes are lost, and the data is not.
func testLosses(t *testing.T, c *cluster) {
	sh, k := c.shell(t, "losses"), startKubelet(t, c, "losses")
	sh.run(install + rollout)
	cl := k.connect()
	w := startWrites(t, cl)
	w.awaitProgress()

	w.outage.Store(true)
	for _, name := range []string{"kvorum-1", "kvorum-2"} {
		k.block(name, true)
	}
	sh.run("kubectl delete pvc data-kvorum-0 --wait=false\n" + crash + "kvorum-0 kvorum-1 kvorum-2")
	k.awaitLog("kvorum-0", "waiting for kvorum-1") // instead of founding another cluster
	for _, name := range []string{"kvorum-1", "kvorum-2"} {
		k.block(name, false)
	}
	k.awaitVoters(cl, 3)
	w.awaitProgress()
	w.outage.Store(false)

	k.block("kvorum-1", true) // it cannot leave, so the leader removes it
	sh.run(crash + "kvorum-1\nkubectl scale statefulset/kvorum --replicas=1")
	k.awaitVoters(cl, 1)
	w.awaitProgress()
	w.check()

	sh.run("kubectl delete pvc data-kvorum-0 --wait=false\n" + crash + "kvorum-0")
	k.awaitLog("kvorum-0", "kvorum-1 has left a volume") // which may have the only copy
	sh.run("kubectl delete pvc data-kvorum-1 data-kvorum-2" + rollout)
	sh.expect("kubectl exec kvorum-0 -- kvorum put /new cluster >/dev/null; kubectl exec kvorum-0 -- kvorum get /new", "cluster")
}

// An empty node has heard from a member that is gone later. It starts a new cluster, but only when no
// volume is left that could have the data.
func testLostVolumes(t *testing.T, c *cluster) {
	sh, k := c.shell(t, "volumes"), startKubelet(t, c, "volumes")
	sh.run(install + rollout + "\nkubectl exec kvorum-0 -- kvorum put /old cluster")
	k.block("kvorum-1", true)
	sh.run("kubectl delete pvc data-kvorum-0 --wait=false\n" + crash + "kvorum-0 kvorum-1")
	k.awaitLog("kvorum-0", "waiting for the others to elect a leader")
	k.block("kvorum-2", true)
	sh.run(crash + "kvorum-2\nkubectl scale statefulset/kvorum --replicas=1")
	for _, name := range []string{"kvorum-1", "kvorum-2"} {
		k.awaitLog("kvorum-0", name+" has left a volume")
		sh.run("kubectl delete pvc data-" + name)
	}
	sh.run(rollout + "\nkubectl exec kvorum-0 -- kvorum put /new cluster")
	sh.expect("kubectl exec kvorum-0 -- kvorum list / --keys", "/new")
}

// After a restore, a pod cannot be scheduled. The restored pod waits for it until the StatefulSet has one replica.
func testRestoreWithoutAMachine(t *testing.T, c *cluster) {
	sh, k := c.shell(t, "restore"), startKubelet(t, c, "restore")
	guide := must.CodeBlocks(t, repository+"/docs/install/kubernetes.md")
	sh.run(backupClaim + "\n" + install + rollout + "\nkubectl exec kvorum-0 -- kvorum put /saved value")
	for _, block := range slices.Concat(guide["Back up"][:2], guide["Restore"][:3]) {
		sh.run(block)
	}
	k.block("kvorum-2", true)
	sh.run(helmUpgrade + " --set nodes=3")
	k.awaitLog("kvorum-0", "is waiting for kvorum-2")
	sh.run(helmUpgrade + " --set nodes=1" + rollout)
	sh.expect("kubectl exec kvorum-0 -- kvorum get /saved", "value")
	k.block("kvorum-2", false)
	sh.run(helmUpgrade + " --set nodes=3" + rollout)
	k.awaitVoters(k.connect(), 3)
}

// block keeps new pods with this name pending, or releases them.
func (k *kubelet) block(name string, blocked bool) {
	k.locked(func() { k.unschedulable[name] = blocked })
}

func (k *kubelet) awaitLog(name, text string) {
	k.t.Helper()
	eventually(k.t, name+" logs "+text, func(context.Context) error {
		if !strings.Contains(k.log(name), text) {
			return errors.New("it does not")
		}
		return nil
	})
}

// awaitVoters waits until the first n pods are ready voters, and the only members.
func (k *kubelet) awaitVoters(cl *client.Client, n int) {
	k.t.Helper()
	var want []string
	for i := range n {
		want = append(want, fmt.Sprint("kvorum-", i))
	}
	eventually(k.t, fmt.Sprint("the voters are ", want), func(ctx context.Context) error {
		all, err := cl.StatusAll(ctx)
		if err != nil {
			return err
		}
		var got []string
		for _, s := range all {
			if !s.Member.GetLearner() && s.Status.GetReady() {
				got = append(got, s.Member.GetName())
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) || len(all) != n {
			return fmt.Errorf("%v of %d members are ready voters", got, len(all))
		}
		return nil
	})
}
