package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// trace starts to record execution traces of our nodes for the duration d, if --traces names a folder.
// The files are DIR/SYSTEM/ROW.ROLE.trace. The caller must call wait, which returns when they are saved.
func (b *bench) trace(ctx context.Context, s drivers.System, row string, d time.Duration) (wait func() error) {
	k := drivers.OursIn(s)
	if k == nil || b.traces == "" {
		return func() error { return nil }
	}
	roles, err := k.Roles(ctx)
	if err != nil {
		return func() error { return err }
	}
	path := func(role string) string {
		return filepath.Join(b.traces, strings.ReplaceAll(row, "/", "-")+"."+role+".trace")
	}
	nodes := k.Servers().Nodes().Procs
	done := make(chan error, 1)
	go func() {
		done <- procs.InParallel(len(nodes), func(i int) error {
			url := fmt.Sprintf("http://%s/debug/pprof/trace?seconds=%g", k.Profiled[nodes[i].Name], d.Seconds())
			return download(ctx, url, path(roles[i]))
		})
	}()
	return func() error {
		if err := <-done; err != nil {
			return err
		}
		fmt.Fprintln(os.Stderr, "saved traces: go tool trace", path("leader"))
		return nil
	}
}
