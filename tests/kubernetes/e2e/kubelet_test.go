package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

// kubelet runs the pods of one namespace as processes, and reports their status.
type kubelet struct {
	*cluster
	t         *testing.T
	namespace string
	files     string // the directory with the claims' volumes

	mu            sync.Mutex
	running       map[string]*pod   // by name
	logs          map[string]string // of all containers that have been removed, by pod name
	unschedulable map[string]bool
	images        map[string]string // directories of the images that do not have today's programs
	realScheduler bool              // otherwise the kubelet binds pods itself
}

type pod struct {
	*core.Pod
	dir     string
	address netip.Addr
	// scheduled is closed when the pod is bound to a machine.
	scheduled chan struct{}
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
	known, bound, latest := map[types.UID]*pod{}, map[types.UID]bool{}, map[string]*pod{}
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
			p = &pod{Pod: e.Object, dir: filepath.Join(k.pods, k.namespace, e.Object.Name), scheduled: make(chan struct{}), done: make(chan struct{})}
			p.deleted, p.remove = context.WithCancel(ctx)
			p.terminating, p.terminate = context.WithCancel(p.deleted)
			previous := latest[p.Name]
			known[p.UID], latest[p.Name] = p, p
			wg.Go(func() {
				defer close(p.done)
				if previous != nil { // it has the directory and the volume
					<-previous.done
				}
				k.manage(p)
			})
		}
		if e.Object.Spec.NodeName != "" && !bound[p.UID] {
			bound[p.UID] = true
			close(p.scheduled)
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
	if names, ok := k.schedule(p); ok {
		var err error
		if p.address, err = k.attach(names); err == nil {
			k.locked(func() { k.running[p.Name] = p })
			k.supervise(p)
			k.locked(func() {
				delete(k.running, p.Name)
				k.logs[p.Name] += p.log()
			})
			err = k.detach(p.address)
		}
		if err != nil {
			k.t.Error(err)
		}
	}
	if err := os.RemoveAll(p.dir); err != nil {
		k.t.Error(err)
	}
	<-p.terminating.Done()
	now := meta.DeleteOptions{GracePeriodSeconds: new(int64), Preconditions: &meta.Preconditions{UID: &p.UID}}
	// Not with p.deleted, which this request ends before it is complete.
	_ = k.call(k.t.Context(), http.MethodDelete, k.path("pods/"+p.Name), now, nil) // it may be gone already
}

// schedule prepares the container once the pod's volumes exist, and returns the pod's DNS names.
// It fails if the pod terminates first.
func (k *kubelet) schedule(p *pod) (names []string, ok bool) {
	for ; p.terminating.Err() == nil; wait.Sleep(p.terminating, time.Second) {
		var blocked, realScheduler bool
		k.locked(func() { blocked, realScheduler = k.unschedulable[p.Name], k.realScheduler })
		if blocked {
			continue
		}
		if realScheduler {
			select {
			case <-p.scheduled:
			case <-p.terminating.Done():
				return nil, false
			}
		}
		names, err := k.dnsNames(p)
		if err == nil {
			err = k.prepare(p)
		}
		if err == nil && !realScheduler { // only a pod with a machine terminates gracefully
			binding := core.Binding{Name: p.Name, UID: p.UID, Target: core.ObjectReference{Name: "local"}}
			err = k.call(p.deleted, http.MethodPost, k.path("pods/"+p.Name+"/binding"), binding, nil)
		}
		if err == nil {
			return names, true
		}
		k.t.Logf("%s is pending: %v", p.Name, err)
	}
	return nil, false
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
			k.t.Errorf("%s has failed:\n%s", p.Name, p.log())
			return
		default:
			k.t.Logf("%s restarts after:\n%s", p.Name, tail(p.log(), 3))
			k.report(p, core.PodRunning, false)
			wait.Sleep(p.terminating, 5*time.Second)
		}
	}
}

// runContainer starts and probes the container, and reports whether it has exited with code 0.
func (k *kubelet) runContainer(p *pod) bool {
	cmd := exec.Command("sh", "-c", `exec nsenter --net="/run/netns/$1" unshare --mount --uts sh -e "$2/start" >>"$2/log" 2>&1`, "sh", p.address.String(), p.dir)
	if err := cmd.Start(); err != nil {
		k.t.Error(err)
		return false
	}
	k.report(p, core.PodRunning, false)
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	probe := time.NewTicker(time.Second)
	defer probe.Stop()
	terminating, deleted := p.terminating.Done(), p.deleted.Done()
	var graceEnds <-chan time.Time
	for ready := false; ; {
		select {
		case err := <-exited:
			return err == nil
		case <-probe.C:
			if now := p.ready(); now != ready && k.report(p, core.PodRunning, now) {
				ready = now
			}
		case <-terminating:
			terminating, graceEnds = nil, time.After(time.Duration(*p.Spec.TerminationGracePeriodSeconds)*time.Second)
			if p.deleted.Err() == nil {
				_ = cmd.Process.Signal(syscall.SIGTERM) // it may have exited
			}
		case <-graceEnds:
			_ = cmd.Process.Kill()
		case <-deleted:
			deleted = nil
			_ = cmd.Process.Kill()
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
	k.locked(func() {
		log = k.logs[name]
		if p := k.running[name]; p != nil {
			log += p.log()
		}
	})
	return log
}

func (p *pod) log() string {
	text, _ := os.ReadFile(filepath.Join(p.dir, "log")) // the container may not have started yet
	return string(text)
}
