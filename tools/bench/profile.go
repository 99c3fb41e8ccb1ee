package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// profiler saves CPU profiles of our processes, as DIR/SYSTEM/ROW.PROCESS.pprof.
type profiler struct{ dir string }

// oursIn is the part of a system that has profiles, nil where there is none.
func oursIn(s system) *kvorum {
	if s, ok := s.(interface{ ours() *kvorum }); ok {
		return s.ours()
	}
	return nil
}

func (k *kvorum) ours() *kvorum { return k }

// begin starts profiles of all processes; the caller calls wait afterwards.
func (p profiler) begin(ctx context.Context, k *kvorum, row string, d time.Duration) (wait func()) {
	names, err := k.roles(ctx)
	if err != nil {
		fmt.Fprintln(os.Stderr, "no profiles:", err)
		return func() {}
	}
	var wg sync.WaitGroup
	for i, process := range k.group.procs {
		wg.Go(func() {
			if err := saveProfile(ctx, k.profiled[process.name], max(d, time.Second), p.path(row, names[i])); err != nil {
				fmt.Fprintln(os.Stderr, "no profile of", names[i]+":", err)
			}
		})
	}
	return wg.Wait
}

func (p profiler) path(row, process string) string {
	return filepath.Join(p.dir, strings.ReplaceAll(row, "/", "-")+"."+process+".pprof")
}

// roles names our processes by what they do: the leader, two followers, of the
// fan-outs the one that has done more and the spare, and the gateways.
func (k *kvorum) roles(ctx context.Context) ([]string, error) {
	leader, err := k.leader(ctx)
	if err != nil {
		return nil, err
	}
	names := []string{"follower", "follower", "follower"}
	for _, p := range k.group.procs[3:] {
		names = append(names, p.name)
	}
	names[leader] = "leader"
	second := slices.Index(names[:3], "follower")
	names[second+1+slices.Index(names[second+1:3], "follower")] = "follower-2"
	if k.fanOuts == 2 {
		names[3], names[4] = "fan-out", "spare"
		if cpu := func(i int) float64 { return cpuOf(k.group.procs[i].Pid()) }; cpu(4) > cpu(3) {
			names[3], names[4] = names[4], names[3]
		}
	}
	return names, nil
}

func saveProfile(ctx context.Context, address string, d time.Duration, path string) error {
	return download(ctx, fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", address, int(d.Seconds())), path)
}

func download(ctx context.Context, url, path string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", resp.Status, b)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, b, 0o644)
}
