package kubernetes

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

const (
	podsPerNode = 20
	// leaseInterval is how often a kubelet renews its node's lease.
	leaseInterval = 10 * time.Second
	leasesPath    = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
	microTime     = "2006-01-02T15:04:05.000000Z07:00"
	// callsMax bounds the kubelets' concurrent calls for pods.
	callsMax = 16
)

// kubelets stands in for the kubelets of all nodes. It runs no containers. Any error ends the run.
type kubelets struct {
	*run
	api *apiClient
	// stopped counts the pods whose deletion it has finished.
	stopped atomic.Int64

	mu    sync.Mutex
	calls stats.Latencies
}

func (r *run) startKubelets(api *apiClient) (*kubelets, error) {
	k := &kubelets{run: r, api: api, calls: stats.NewLatencies()}
	nodes := (r.pods + podsPerNode - 1) / podsPerNode
	for i := range nodes {
		if err := k.register(i); err != nil {
			return nil, err
		}
	}
	go func() { r.fail(k.renewLeases(nodes)) }()
	go func() { r.fail(k.servePods()) }()
	return k, nil
}

func (k *kubelets) register(i int) error {
	const resources = `{"cpu": "32", "memory": "128Gi", "pods": "110"}`
	return errors.Join(
		k.api.call(k.ctx, http.MethodPost, "/api/v1/nodes", fmt.Sprintf(`{"metadata": {"name": "worker-%d", "labels": {"kubernetes.io/hostname": "worker-%[1]d"}},
			"status": {"capacity": %s, "allocatable": %[2]s, "conditions": [{"type": "Ready", "status": "True"}]}}`, i, resources), nil),
		k.api.call(k.ctx, http.MethodPost, leasesPath, fmt.Sprintf(`{"metadata": {"name": "worker-%d"},
			"spec": {"holderIdentity": "worker-%[1]d", "leaseDurationSeconds": 40, "renewTime": %q}}`, i, time.Now().UTC().Format(microTime)), nil))
}

func (k *kubelets) renewLeases(nodes int) error {
	i := 0
	for now := range wait.Every(k.ctx, leaseInterval/time.Duration(nodes)) {
		if err := k.timed(http.MethodPatch, fmt.Sprint(leasesPath, "/worker-", i%nodes), fmt.Sprintf(`{"spec": {"renewTime": %q}}`, now.UTC().Format(microTime))); err != nil {
			return err
		}
		i++
	}
	return k.ctx.Err()
}

// servePods reports each scheduled pod as ready, and finishes each deletion.
func (k *kubelets) servePods() error {
	type task struct {
		pod      string
		deleting bool
	}
	begun, calls := map[task]bool{}, make(chan struct{}, callsMax)
	handle := func(p pod) {
		t := task{p.Metadata.Name, p.Metadata.DeletionTimestamp != ""}
		if begun[t] {
			return
		}
		begun[t] = true
		do := k.startPod
		if t.deleting {
			do = k.stopPod
		}
		go func() {
			calls <- struct{}{}
			defer func() { <-calls }()
			if err := do(p); err != nil {
				k.fail(err)
			}
		}()
	}
	for { // the API server may end a watch; the next one begins with all pods
		if err := k.watchPods(handle); !errors.Is(err, io.EOF) {
			return fmt.Errorf("watching pods: %w", err)
		}
	}
}

func (k *kubelets) watchPods(handle func(pod)) error {
	body, err := k.api.open(k.ctx, http.MethodGet, podsPath+"?watch=true&fieldSelector=spec.nodeName!%3D", "")
	if err != nil {
		return err
	}
	defer body.Close()
	for events := json.NewDecoder(body); ; {
		var event struct {
			Type   string
			Object json.RawMessage
		}
		if err := events.Decode(&event); err != nil {
			return err
		}
		if event.Type == "ERROR" {
			return errors.New(string(event.Object))
		}
		var p pod
		if err := json.Unmarshal(event.Object, &p); err != nil {
			return err
		}
		handle(p)
	}
}

func (k *kubelets) startPod(p pod) error {
	err := k.timed(http.MethodPatch, podsPath+"/"+p.Metadata.Name+"/status", fmt.Sprintf(`{"status": {"phase": "Running", "startTime": %q,
		"conditions": [{"type": "Initialized", "status": "True", "lastTransitionTime": %[1]q},
			{"type": "ContainersReady", "status": "True", "lastTransitionTime": %[1]q}, {"type": "Ready", "status": "True", "lastTransitionTime": %[1]q}],
		"containerStatuses": [{"name": "web", "image": %q, "ready": true, "started": true, "state": {"running": {"startedAt": %[1]q}}}]}}`,
		time.Now().UTC().Format(time.RFC3339), p.image()))
	if errors.Is(err, errNotFound) { // deleted meanwhile
		return nil
	}
	return err
}

func (k *kubelets) stopPod(p pod) error {
	defer k.stopped.Add(1)
	if err := k.timed(http.MethodDelete, podsPath+"/"+p.Metadata.Name, `{"gracePeriodSeconds": 0}`); !errors.Is(err, errNotFound) {
		return err
	}
	return nil
}

func (k *kubelets) timed(method, path, body string) error {
	began := time.Now()
	err := k.api.call(k.ctx, method, path, body, nil)
	took := time.Since(began)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.calls.Record(took)
	return err
}

func (k *kubelets) latency() stats.Latency {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.calls.Summary()
}
