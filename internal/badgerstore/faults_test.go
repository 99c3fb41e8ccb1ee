//go:build linux && (amd64 || arm64)

package badgerstore

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/intercept"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
)

// TestMetamorphicFaults runs a workload with a crash at each write, sync, truncate, rename and unlink,
// including Badger's own, and with an error at each. After a restart the store must agree with
// memstore on everything that it acknowledged. With -short, it takes a sample of the calls.
func TestMetamorphicFaults(t *testing.T) {
	if !inSubprocess(t) {
		return
	}
	var disk faultyDisk
	if err := intercept.Start(disk.decide); err != nil {
		t.Skip(err)
	}
	testkit.Seeds(t, nil, func(t *testing.T, rng *rand.Rand) {
		w, stride := newWorkload(t, rng), 1
		if testing.Short() {
			stride = 16
		}
		first := rng.IntN(stride)
		calls := disk.crashAt(t, w, func(n int) bool { return n%stride == first })
		t.Logf("%d calls in %v", calls, w.steps)
		for n := first; n < calls && !t.Failed(); n += stride {
			t.Run(fmt.Sprint("error ", n), func(t *testing.T) { disk.failAt(t, w, n) })
		}
	})
}

// inSubprocess reports whether the test has a process of its own, and otherwise runs it in one.
// Interception cannot be undone, and a store may be impossible to close after an error.
func inSubprocess(t *testing.T) bool {
	t.Helper()
	const variable = "KVORUM_BADGERSTORE_TEST_SUBPROCESS"
	if os.Getenv(variable) != "" {
		return true
	}
	exe, err := os.Executable()
	ok(t, err)
	cmd := exec.CommandContext(t.Context(), exe, "-test.v", "-test.run=^"+t.Name()+"$", fmt.Sprint("-test.short=", testing.Short()),
		fmt.Sprint("-metamorphic.runs=", (*testkit.MetamorphicRuns+1)/2), fmt.Sprint("-metamorphic.seed=", *testkit.MetamorphicSeed))
	cmd.Env = append(os.Environ(), variable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if !strings.HasPrefix(line, "=== ") && !strings.Contains(line, "--- PASS") {
			fmt.Fprint(t.Output(), line)
		}
	}
	ok(t, err)
	if bytes.Contains(out, []byte("--- SKIP")) {
		t.Skip("system calls cannot be intercepted here")
	}
	return false
}

// faultyDisk decides on the calls of the current execution.
type faultyDisk struct {
	fails atomic.Pointer[func(intercept.Call) bool]
}

func (d *faultyDisk) decide(c intercept.Call) intercept.Verdict {
	if fails := d.fails.Load(); fails != nil && (*fails)(c) {
		return intercept.Fail
	}
	if c.Op == "sync" {
		return intercept.Skip // The page cache survives these crashes.
	}
	return intercept.Run
}

// watch numbers the calls below dir and passes them to fails, one at a time, until stop is called.
func (d *faultyDisk) watch(dir string, fails func(n int, c intercept.Call) bool) (stop func() (calls int)) {
	var mu sync.Mutex
	calls := 0
	d.fails.Store(new(func(c intercept.Call) bool {
		if !strings.HasPrefix(c.Path+"/", dir+"/") {
			return false
		}
		mu.Lock()
		defer mu.Unlock()
		calls++
		return fails(calls-1, c)
	}))
	return func() int {
		d.fails.Store(nil)
		mu.Lock()
		defer mu.Unlock()
		return calls
	}
}

func newExecution(t *testing.T, w *workload) *execution {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	ok(t, err)
	return &execution{workload: w, dir: dir}
}

// crashAt runs the workload once, and recovers from a copy of the files before each selected call.
func (d *faultyDisk) crashAt(t *testing.T, w *workload, selected func(n int) bool) (calls int) {
	t.Helper()
	e, ops := newExecution(t, w), map[string]bool{}
	var checks []func()
	stop := d.watch(e.dir, func(n int, c intercept.Call) bool {
		ops[c.Op] = true
		if selected(n) {
			last, checkpoint := e.last.Load(), e.checkpoint.Load()
			dir := testkit.Image(t, e.dir)
			checks = append(checks, func() {
				t.Run(fmt.Sprintf("crash before %s %s", c.Op, filepath.Base(c.Path)), func(t *testing.T) { w.checkRecovery(t, dir, last, checkpoint) })
			})
		}
		return false
	})
	defer stop()
	for _, step := range w.steps {
		ok(t, e.do(step))
		e.checkReads(t)
	}
	ok(t, e.s.Close())
	calls = stop()
	if len(ops) != 5 {
		t.Fatalf("intercepted only %v", ops)
	}
	for _, check := range checks {
		if !t.Failed() {
			check()
		}
	}
	return calls
}

// failAt runs the workload with an error at one call.
func (d *faultyDisk) failAt(t *testing.T, w *workload, at int) {
	t.Helper()
	e := newExecution(t, w)
	var failed atomic.Pointer[intercept.Call]
	stop := d.watch(e.dir, func(n int, c intercept.Call) bool {
		// Badger exits the process if it cannot create this file, which crashAt covers.
		fatal := c.Op == "truncate" && filepath.Base(c.Path) == "DISCARD"
		return n == at && !fatal && failed.CompareAndSwap(nil, &c)
	})
	defer func() {
		stop()
		if t.Failed() {
			t.Logf("after an error at %v", failed.Load())
		}
	}()
	for _, step := range w.steps {
		if step == "install" && failed.Load() != nil {
			continue // It would replace the files that the error may have broken.
		}
		err := e.do(step)
		c := failed.Load()
		if errors.Is(err, store.ErrCorrupt) || err != nil && c == nil {
			t.Fatalf("%s: %v", step, err)
		}
		if e.s == nil {
			break
		}
		e.checkReads(t)
		if c != nil && c.Path == filepath.Join(e.s.stateDir(e.s.number), badger.ManifestFilename) && e.s.State().Sync() == nil {
			t.Errorf("%s: the state accepts writes after an error of its manifest", step)
		}
	}
	if e.s != nil {
		_ = e.s.Close() // may be the call that fails
	}
	stop()
	w.checkRecovery(t, testkit.Image(t, e.dir), e.last.Load(), e.checkpoint.Load())
}
