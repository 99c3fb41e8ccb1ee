// Package degraded is the command "bench degraded". It measures Kvorum and etcd on slow links, disks
// and processors. tools/bench/results/degraded.md describes the rows and their goals.
//
// Each measurement of a row on a system is a child process with its own cluster, in its own
// namespaces. The load is light, so several run side by side.
package degraded

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/internal/testkit/network"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

// The systems.
const (
	kvorum  = "kvorum"         // with its own client
	gateway = "gateway-inside" // Kvorum with etcd's client
	etcd    = "etcd"
)

var systems = []string{kvorum, gateway, etcd}

const (
	// measurementTimeout ends a measurement that hangs.
	measurementTimeout = 5 * time.Minute
	// startInterval spreads the starts of clusters, which take the most CPU.
	startInterval = time.Second
)

type options struct {
	rows                         []row
	systems                      []string
	parallel                     int
	bin, logs, markdown, summary string
	childDir                     string
}

func parseFlags(args []string) (o options, err error) {
	f := pflag.NewFlagSet("bench degraded", pflag.ContinueOnError)
	patterns := f.StringSlice("rows", []string{"*"}, "rows to measure, as patterns or with other values: "+strings.Join(defaultRows, ", "))
	f.StringSliceVar(&o.systems, "systems", systems, "systems to measure")
	f.IntVar(&o.parallel, "parallel", 6, "measurements that run side by side")
	f.StringVar(&o.bin, "bin", "", "folder with the servers' programs; built if empty")
	f.StringVar(&o.logs, "logs", "", "folder in which to keep the servers' logs and data")
	f.StringVar(&o.markdown, "markdown", "", "page to write all results into, below its introduction")
	f.StringVar(&o.summary, "summary", "", "page whose section \"degraded\" gets the short table")
	f.StringVar(&o.childDir, "child-dir", "", "make one measurement in this folder, and print it as JSON")
	f.Lookup("child-dir").Hidden = true
	if err := f.Parse(args); err != nil {
		return o, err
	}
	switch {
	case len(o.systems) == 0 || slices.ContainsFunc(o.systems, func(s string) bool { return !slices.Contains(systems, s) }):
		return o, fmt.Errorf("--systems must be some of %s", strings.Join(systems, ", "))
	case o.parallel < 1 || len(*patterns) == 0 || f.NArg() > 0:
		return o, errors.New("--parallel must be positive and --rows not empty, and there are no arguments")
	}
	o.rows, err = selectRows(*patterns)
	return o, err
}

// Run is the command "bench degraded". It fails if Kvorum misses a goal, after it has written the pages.
func Run(ctx context.Context, args []string) error {
	o, err := parseFlags(args)
	if err != nil {
		return err
	}
	if o.childDir != "" {
		return runChild(ctx, o)
	}
	if os.Geteuid() != 0 || !network.CanShape() {
		return errors.New("slow links and disks need root, ip, iptables, /dev/net/tun and /dev/fuse")
	}
	dir, err := os.MkdirTemp("", "kvorum-bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if o.bin == "" {
		if o.bin, err = drivers.Build(ctx, dir); err != nil {
			return err
		}
	}
	if o.bin, err = filepath.Abs(o.bin); err != nil {
		return err
	}
	r := &report{began: time.Now(), rows: o.rows}
	if r.versions, err = drivers.Versions(ctx, o.bin); err != nil {
		return err
	}
	r.results, err = measureAll(ctx, o)
	fmt.Print(r.full())
	if err != nil {
		return err
	}
	return errors.Join(r.save(o.markdown, o.summary), r.verdict())
}

// measureAll returns the results that it has even if some measurements have failed.
func measureAll(ctx context.Context, o options) (map[measurement]*result, error) {
	var (
		mu      sync.Mutex
		results = map[measurement]*result{}
		failed  error
		running sync.WaitGroup
		slots   = make(chan struct{}, o.parallel)
	)
	for _, row := range o.rows {
		for _, system := range o.systems {
			if !row.appliesTo(system) || !wait.Sleep(ctx, startInterval) {
				continue
			}
			slots <- struct{}{}
			fmt.Fprintln(os.Stderr, "measuring", row.name, "on", system)
			running.Go(func() {
				m := measurement{row.name, system}
				r, err := m.inChild(ctx, o)
				<-slots
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					failed = errors.Join(failed, fmt.Errorf("%s on %s: %w", m.row, m.system, err))
					return
				}
				results[m] = r
			})
		}
	}
	running.Wait()
	return results, errors.Join(failed, ctx.Err())
}

// measurement is a row on a system.
type measurement struct{ row, system string }

// inChild makes the measurement. However the child ends, the kernel removes its servers, mounts and networks.
func (m measurement) inChild(ctx context.Context, o options) (*result, error) {
	dir, err := os.MkdirTemp(o.logs, strings.ReplaceAll(m.row, "/", "-")+"-"+m.system+"-")
	if err != nil {
		return nil, err
	}
	if o.logs == "" {
		defer os.RemoveAll(dir)
	}
	ctx, cancel := context.WithTimeout(ctx, measurementTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "degraded", "--rows", m.row, "--systems", m.system, "--bin", o.bin, "--child-dir", dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS}
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, err
	}
	r := new(result)
	return r, json.Unmarshal(out, r)
}

func runChild(ctx context.Context, o options) error {
	if os.Getpid() != 1 {
		return errors.New("--child-dir is only for the benchmark's own child processes")
	}
	if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil { // with the process ids of this namespace
		return fmt.Errorf("mounting /proc: %w", err)
	}
	c := &cluster{system: o.systems[0], bin: o.bin, dir: o.childDir}
	if err := c.start(ctx); err != nil {
		return err
	}
	measure := c.measureService
	if o.rows[0].transfer != nil {
		measure = c.measureTransfer
	}
	r, err := measure(ctx, o.rows[0])
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(r)
}
