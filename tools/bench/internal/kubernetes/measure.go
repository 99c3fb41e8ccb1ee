package kubernetes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// A run ends after startTimeout and podTimeout for each pod, which is over ten times what it needs.
const (
	startTimeout = 3 * time.Minute
	podTimeout   = time.Second
	pollInterval = 250 * time.Millisecond
)

// result is one run of one system.
type result struct {
	seconds       float64
	writes        int64   // revisions
	processes     []usage // the nodes, then the standalone gateway if there is one
	leader        int     // index of the node that led at the end
	diskBytes     int64   // of the node that has most
	writtenBytes  int64
	requestMillis float64 // mean of the API server's requests to the store
	kubelet       stats.Latency
}

// usage is the CPU time of one process during the workload, and its peak memory.
type usage struct {
	cpuSeconds          float64
	anonymous, resident int64
}

func (r *result) cpuSeconds() (sum float64) {
	for _, u := range r.processes {
		sum += u.cpuSeconds
	}
	return sum
}

// run is a new store with a new control plane.
type run struct {
	options
	system string
	ctx    context.Context // ends when a process exits or a kubelet fails, with that cause
	fail   context.CancelCauseFunc
	credentials
	store, controlPlane procs.Group
}

// start runs a program until the end of the run.
func (r *run) start(g *procs.Group, name, program string, args ...string) error {
	p := g.Add(r.dir, name, append([]string{r.programs[program]}, args...)...)
	p.Exited = func(s *os.ProcessState) {
		r.fail(fmt.Errorf("%s has ended with %v:\n%s", name, s, process.Tail(p.Log(), 10)))
	}
	return p.Start()
}

// await repeats a check until it passes.
func (r *run) await(what string, check func() error) error {
	if err := wait.Retry(r.ctx, pollInterval, check); err != nil {
		return fmt.Errorf("waiting for %s: %w", what, err)
	}
	return nil
}

func (o options) measure(ctx context.Context, system string) (res *result, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout+time.Duration(o.pods)*podTimeout)
	defer cancel()
	r := &run{options: o, system: system}
	r.ctx, r.fail = context.WithCancelCause(ctx)
	if r.dir, err = os.MkdirTemp(o.dir, system); err != nil {
		return nil, err
	}
	defer os.RemoveAll(r.dir)
	defer r.store.Kill()
	defer r.controlPlane.Kill()
	res, err = r.execute()
	switch cause := context.Cause(r.ctx); {
	case cause == nil:
		return res, err
	case err == nil:
		return nil, cause
	default:
		return nil, fmt.Errorf("%w: %w", err, cause)
	}
}

func (r *run) execute() (res *result, err error) {
	if r.credentials, err = newCredentials(r.dir); err != nil {
		return nil, err
	}
	s, err := r.startStore()
	if err != nil {
		return nil, err
	}
	defer s.client.Close()
	var pids []int
	for _, p := range r.store.Procs {
		pids = append(pids, p.Pid())
	}
	anonymous := procs.PeakMemory(r.ctx, 50*time.Millisecond, pids...)
	api, err := r.startControlPlane(s.urls)
	if err != nil {
		return nil, err
	}
	kubelets, err := r.startKubelets(api)
	if err != nil {
		return nil, err
	}
	profiles, err := r.beginProfiles(s.profiled)
	if err != nil {
		return nil, err
	}
	defer profiles.close()

	before, err := r.readCounters(s, api)
	if err != nil {
		return nil, err
	}
	if err := r.createAndRoll(api, kubelets); err != nil {
		return nil, err
	}
	after, err := r.readCounters(s, api)
	if err != nil {
		return nil, err
	}
	if after.pods != int64(r.pods) || after.requests <= before.requests {
		return nil, fmt.Errorf("the store has %d of %d pods, after %.0f requests of the API server", after.pods, r.pods, after.requests-before.requests)
	}
	res = &result{
		seconds: after.at.Sub(before.at).Seconds(), writes: after.revision - before.revision, writtenBytes: after.written - before.written,
		requestMillis: 1000 * (after.requestSeconds - before.requestSeconds) / (after.requests - before.requests), kubelet: kubelets.latency(),
	}
	for i, peak := range anonymous() {
		res.processes = append(res.processes, usage{after.cpuSeconds[i] - before.cpuSeconds[i], peak, procs.PeakResident(pids[i])})
		res.diskBytes = max(res.diskBytes, procs.DiskBytes(filepath.Join(r.dir, r.store.Procs[i].Name)))
	}
	if res.leader, err = s.leader(); err != nil {
		return nil, err
	}
	roles := append(slices.Insert([]string{"follower-1", "follower-2"}, res.leader, "leader"), "gateway")
	return res, profiles.save(r.ctx, filepath.Join(r.profiles, r.system), roles)
}

// counters are read before and after the workload.
type counters struct {
	at                       time.Time
	cpuSeconds               []float64
	written, revision, pods  int64
	requests, requestSeconds float64
}

func (r *run) readCounters(s *store, api *apiClient) (c counters, err error) {
	c.at, c.written = time.Now(), r.store.Usage().Written
	for _, p := range r.store.Procs {
		c.cpuSeconds = append(c.cpuSeconds, procs.CPUOf(p.Pid()))
	}
	if c.pods, c.revision, err = s.countPods(r.ctx); err != nil {
		return c, err
	}
	c.requests, c.requestSeconds, err = api.storeRequests(r.ctx)
	return c, err
}
