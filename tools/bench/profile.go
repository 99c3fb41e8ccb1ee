package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// profiler saves CPU profiles of our processes, as DIR/SYSTEM/ROW.PROCESS.pprof.
type profiler struct{ dir string }

// begin starts profiles of all processes; the caller calls wait afterwards.
func (p profiler) begin(ctx context.Context, k *drivers.Kvorum, row string, d time.Duration) (wait func()) {
	names, err := k.Roles(ctx)
	if err != nil {
		fmt.Fprintln(os.Stderr, "no profiles:", err)
		return func() {}
	}
	var wg sync.WaitGroup
	for i, process := range k.Servers().Procs {
		if k.Profiled[process.Name] == "" { // the idle gateway and console of the system stock
			continue
		}
		wg.Go(func() {
			if err := saveProfile(ctx, k.Profiled[process.Name], max(d, time.Second), p.path(row, names[i])); err != nil {
				fmt.Fprintln(os.Stderr, "no profile of", names[i]+":", err)
			}
		})
	}
	return wg.Wait
}

func (p profiler) path(row, process string) string {
	return filepath.Join(p.dir, strings.ReplaceAll(row, "/", "-")+"."+process+".pprof")
}

func saveProfile(ctx context.Context, address string, d time.Duration, path string) error {
	return download(ctx, fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", address, int(d.Seconds())), path)
}

func download(ctx context.Context, url, path string) error {
	b, err := procs.Fetch(ctx, url)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, b, 0o644)
}
