package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// schedulerConfig ignores volumes, as if they were network volumes in one zone.
const schedulerConfig = `{"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
"clientConnection": {"kubeconfig": %q}, "leaderElection": {"leaderElect": false},
"profiles": [{"plugins": {"multiPoint": {"disabled": [{"name": "VolumeBinding"}, {"name": "VolumeZone"}, {"name": "NodeVolumeLimits"}]}}}]}`

// testPlacement runs while no other test does, because the scheduler and the machines are those of all namespaces.
func testPlacement(t *testing.T, c *cluster) {
	c.start(t, "kube-scheduler", "--secure-port=0", "--config="+write(t, fmt.Sprintf(schedulerConfig, c.kubeconfig(t, "default"))))
	for name, test := range map[string]func(*shell, *kubelet){
		"Drain": testDrain, "DrainWithoutHelm": testDrainWithoutHelm,
		"FewMachines": testFewMachines,
	} {
		t.Run(name, func(t *testing.T) {
			namespace := strings.ToLower(name)
			sh, k := c.shell(t, namespace), startKubelet(t, c, namespace)
			k.locked(func() { k.realScheduler = true })
			sh.run("kubectl delete nodes --all")
			sh.addMachines("control-plane", "a", "b")
			sh.run("kubectl taint node control-plane node-role.kubernetes.io/control-plane:NoSchedule")
			test(sh, k)
			sh.run("kubectl delete statefulset/kvorum\n" + crash + "--all\nkubectl delete nodes --all")
		})
	}
}

// A drained node waits for a machine of its own, also if its machine is deleted and Helm runs meanwhile.
func testDrain(sh *shell, k *kubelet) {
	sh.addMachines("c")
	if notes := sh.run(install); strings.Contains(notes, "WARNING") {
		sh.t.Error(notes)
	}
	sh.run(rollout)
	cl := k.connect()
	w := startWrites(sh.t, cl)
	sh.expectMachines("a", "b", "c")

	sh.drain("a")
	sh.awaitUnschedulable()
	sh.fails("kubectl drain b --delete-emptydir-data --timeout=3s", "disruption budget")
	sh.run("kubectl uncordon b\nkubectl delete node a\n" + helmUpgrade + "\nkubectl delete pod --field-selector spec.nodeName=")
	sh.awaitUnschedulable()
	w.awaitProgress()
	sh.addMachines("d")
	k.awaitVoters(cl, 3)
	sh.expectMachines("b", "c", "d")

	// More nodes than machines.
	sh.warns(helmUpgrade+" --set nodes=4", "nodes may share a machine")
	k.awaitVoters(cl, 4)
	w.check()
}

// The plain manifests know nothing about the machines.
func testDrainWithoutHelm(sh *shell, k *kubelet) {
	sh.addMachines("c")
	sh.run(`kubectl create secret generic kvorum --from-literal=cluster=the-cluster-secret-of-this-test
		kubectl apply -f deploy/kubernetes/kvorum.yaml --selector app.kubernetes.io/component=node` + rollout)
	sh.drain("a")
	sh.awaitUnschedulable()
	sh.run("kubectl uncordon a\nkubectl taint node a node.kubernetes.io/unschedulable-")
	k.awaitVoters(k.connect(nats.Token(api.SecretToken("system", "the-cluster-secret-of-this-test"))), 3)
	sh.expectMachines("a", "b", "c")
}

// Two workers beside a tainted control plane, as kind creates them.
func testFewMachines(sh *shell, _ *kubelet) {
	sh.warns(install, "nodes may share a machine")
	sh.run(rollout)
	sh.run("kubectl create rolebinding tenant --clusterrole=cluster-admin --user=tenant") // it has access only to the namespace
	sh.warns("helm install other deploy/kubernetes/chart --dry-run=server --kube-as-user=tenant", "has not counted the machines")
}

// addMachines creates Node objects.
func (s *shell) addMachines(names ...string) {
	s.t.Helper()
	var objects string
	for _, name := range names {
		objects += fmt.Sprintf(`{"apiVersion": "v1", "kind": "Node", "metadata": {"name": %q, "labels": {"kubernetes.io/hostname": %[1]q}},
			"status": {"capacity": {"cpu": "4", "memory": "16Gi", "pods": "110"}}}`, name)
	}
	s.run("kubectl create -f " + write(s.t, objects))
}

// drain also adds the taint of the node controller, which does not run because nothing sends heartbeats.
func (s *shell) drain(machine string) {
	s.t.Helper()
	s.run("kubectl taint node " + machine + " node.kubernetes.io/unschedulable:NoSchedule\nkubectl drain --delete-emptydir-data " + machine)
}

// awaitUnschedulable waits until the scheduler has found no machine for a pod.
func (s *shell) awaitUnschedulable() {
	s.t.Helper()
	eventually(s.t, "a pod is unschedulable", func(context.Context) error {
		out, err := s.try("kubectl get pods -o jsonpath='{..spec.nodeName} {..conditions[*].message}'")
		if err == nil && !strings.Contains(out, "topology spread constraints") {
			err = fmt.Errorf("the pods are on %s", out)
		}
		return err
	})
}

func (s *shell) expectMachines(want ...string) {
	s.t.Helper()
	got := strings.Fields(s.run("kubectl get pods --selector app.kubernetes.io/component=node -o jsonpath={..spec.nodeName}"))
	if slices.Sort(got); !slices.Equal(got, want) {
		s.t.Errorf("the nodes are on %v, want %v", got, want)
	}
}
