package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// kubelet runs the pods of one namespace in containers, and reports their status.
type kubelet struct {
	*cluster
	t         *testing.T
	namespace string
	files     string // the directory with the pods' Secret volumes

	mu            sync.Mutex
	running       map[string]*pod   // by name
	logs          map[string]string // of all containers that have been removed, by pod name
	unschedulable map[string]bool
	images        map[string]string // names in pods that do not stand for the current programs
}

type pod struct {
	*core.Pod
	container, address string
	// terminating ends when the pod gets a deletion timestamp, deleted when no grace period is left.
	terminating, deleted context.Context
	terminate, remove    context.CancelFunc
	done                 chan struct{}
}

func startKubelet(t *testing.T, c *cluster, namespace string) *kubelet {
	k := &kubelet{
		cluster: c, t: t, namespace: namespace, files: t.TempDir(),
		running: map[string]*pod{}, logs: map[string]string{}, unschedulable: map[string]bool{}, images: map[string]string{},
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := k.watch(ctx, &wg); ctx.Err() == nil {
			t.Errorf("the watch of pods has ended: %v", err)
		}
	})
	t.Cleanup(func() {
		cancel()
		wg.Wait()
		if t.Failed() {
			for name, log := range k.logs {
				t.Logf("%s:\n%s", name, tail(log, 30))
			}
		}
	})
	return k
}

func (k *kubelet) path(resource string) string {
	return "/api/v1/namespaces/" + k.namespace + "/" + resource
}

func (k *kubelet) watch(ctx context.Context, wg *sync.WaitGroup) error {
	events, err := k.open(ctx, http.MethodGet, k.path("pods?watch=1&timeoutSeconds=86400"), nil)
	if err != nil {
		return err
	}
	defer events.Close()
	known, latest := map[types.UID]*pod{}, map[string]*pod{}
	for decoder := json.NewDecoder(events); ; {
		var e struct {
			Type   string
			Object *core.Pod
		}
		if err := decoder.Decode(&e); err != nil {
			return err
		}
		p := known[e.Object.UID]
		if p == nil {
			p = &pod{Pod: e.Object, container: k.name + "-" + k.namespace + "-" + e.Object.Name, done: make(chan struct{})}
			p.deleted, p.remove = context.WithCancel(ctx)
			p.terminating, p.terminate = context.WithCancel(p.deleted)
			previous := latest[p.Name]
			known[p.UID], latest[p.Name] = p, p
			wg.Go(func() {
				defer close(p.done)
				if previous != nil { // it has the container's name and the volume
					<-previous.done
				}
				k.manage(p)
			})
		}
		if grace := e.Object.DeletionGracePeriodSeconds; e.Type == "DELETED" || grace != nil && *grace == 0 {
			p.remove()
		} else if e.Object.DeletionTimestamp != nil {
			p.terminate()
		}
	}
}

// manage takes a pod from scheduling to deletion.
func (k *kubelet) manage(p *pod) {
	if k.schedule(p) {
		k.locked(func() { k.running[p.Name] = p })
		k.supervise(p)
		log := k.docker("logs", p.container)
		k.locked(func() {
			delete(k.running, p.Name)
			k.logs[p.Name] += log + "\n"
		})
		k.docker("rm", "--force", "--volumes", p.container)
	}
	<-p.terminating.Done()
	now := meta.DeleteOptions{GracePeriodSeconds: new(int64), Preconditions: &meta.Preconditions{UID: &p.UID}}
	// Not with p.deleted, which this request ends before it is complete.
	_ = k.call(k.t.Context(), http.MethodDelete, k.path("pods/"+p.Name), now, nil) // it may be gone already
}

// schedule creates the container once the pod's volumes exist. It fails if the pod terminates first.
func (k *kubelet) schedule(p *pod) bool {
	for ; p.terminating.Err() == nil; wait.Sleep(p.terminating, time.Second) {
		var blocked bool
		k.locked(func() { blocked = k.unschedulable[p.Name] })
		if blocked {
			continue
		}
		args, err := k.createArgs(p)
		if err == nil { // only a pod with a node terminates gracefully
			binding := core.Binding{ObjectMeta: meta.ObjectMeta{Name: p.Name, UID: p.UID}, Target: core.ObjectReference{Name: "docker"}}
			err = k.call(p.deleted, http.MethodPost, k.path("pods/"+p.Name+"/binding"), binding, nil)
		}
		if err == nil {
			k.docker(args...)
			return true
		}
		k.t.Logf("%s is pending: %v", p.Name, err)
	}
	return false
}

// supervise runs the container according to the pod's restart policy.
func (k *kubelet) supervise(p *pod) {
	for p.terminating.Err() == nil {
		succeeded := k.runContainer(p)
		switch policy := p.Spec.RestartPolicy; {
		case p.terminating.Err() != nil:
		case succeeded && policy != core.RestartPolicyAlways:
			k.report(p, core.PodSucceeded, false)
			return
		case policy == core.RestartPolicyNever:
			k.report(p, core.PodFailed, false)
			k.t.Errorf("%s has failed:\n%s", p.Name, k.docker("logs", p.container))
			return
		default:
			k.t.Logf("%s restarts after:\n%s", p.Name, k.docker("logs", "--tail", "3", p.container))
			k.report(p, core.PodRunning, false)
			wait.Sleep(p.terminating, 5*time.Second)
		}
	}
}

// runContainer starts and probes the container, and reports whether it has exited with code 0.
func (k *kubelet) runContainer(p *pod) bool {
	k.docker("start", p.container)
	k.report(p, core.PodRunning, false)
	exited := make(chan string, 1)
	go func() { exited <- k.docker("wait", p.container) }()
	probe := time.NewTicker(time.Second)
	defer probe.Stop()
	terminating, deleted := p.terminating.Done(), p.deleted.Done()
	var graceEnds <-chan time.Time
	for ready := false; ; {
		select {
		case code := <-exited:
			return code == "0"
		case <-probe.C:
			if now := p.ready(); now != ready && k.report(p, core.PodRunning, now) {
				ready = now
			}
		case <-terminating:
			terminating, graceEnds = nil, time.After(time.Duration(*p.Spec.TerminationGracePeriodSeconds)*time.Second)
			if p.deleted.Err() == nil {
				_, _ = docker("kill", "--signal", "TERM", p.container) // it may have exited
			}
		case <-graceEnds:
			_, _ = docker("kill", p.container)
		case <-deleted:
			deleted = nil
			_, _ = docker("kill", p.container)
		}
	}
}

// ready runs the readiness probe.
func (p *pod) ready() bool {
	c := p.Spec.Containers[0]
	if c.ReadinessProbe == nil {
		return true
	}
	client := http.Client{Timeout: time.Duration(c.ReadinessProbe.TimeoutSeconds) * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for _, port := range c.Ports {
		if get := c.ReadinessProbe.HTTPGet; port.Name == get.Port.StrVal {
			resp, err := client.Get(fmt.Sprintf("http://%s:%d%s", p.address, port.ContainerPort, get.Path))
			return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
		}
	}
	return false
}

// report updates the pod's status, which fails if the pod is gone.
func (k *kubelet) report(p *pod, phase core.PodPhase, ready bool) bool {
	condition := core.PodCondition{Type: core.PodReady, Status: core.ConditionFalse, LastTransitionTime: meta.Now()}
	if ready {
		condition.Status = core.ConditionTrue
	}
	patch := map[string]any{"metadata": map[string]any{"uid": p.UID}, "status": core.PodStatus{Phase: phase, Conditions: []core.PodCondition{condition}}}
	return k.call(p.deleted, http.MethodPatch, k.path("pods/"+p.Name+"/status"), patch, nil) == nil
}

func (k *kubelet) locked(f func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	f()
}

// log is the output of all containers that pods with this name have had.
func (k *kubelet) log(name string) (log string) {
	var p *pod
	k.locked(func() { log, p = k.logs[name], k.running[name] })
	if p != nil {
		current, _ := docker("logs", p.container) // it may just have been removed
		log += current
	}
	return log
}
