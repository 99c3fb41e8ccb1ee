// Package neighbours is the command "bench neighbours". It measures what a misbehaving client (the
// noisy one) does to a well-behaved client (its neighbour) on the same server.
// tools/bench/results/neighbours.md describes the rows and their goals.
package neighbours

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"google.golang.org/grpc/grpclog"

	"github.com/kvorum/kvorum/internal/system/process"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/pattern"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

const (
	// memoryGoal is the most anonymous memory that a server may use. GOMEMLIMIT is set to three quarters of it, as in
	// a container.
	memoryGoal = 512 << 20
	// storeBytes is the size of the store in the row that fills it, and noisyQuotaBytes the quota there.
	storeBytes      = 64 << 20
	noisyQuotaBytes = 16 << 20
	// noisyGrace is how long a burst may go on after --time.
	noisyGrace = 3 * time.Second
	// quietIdleTime is how long the neighbour is measured alone.
	quietIdleTime = 1500 * time.Millisecond
)

type neighbourOptions struct {
	rows, systems      []string
	time               time.Duration
	openFiles          uint64
	bin, dir, markdown string
	noisyAt            string
}

func neighbourFlags(args []string) (o neighbourOptions, err error) {
	f := pflag.NewFlagSet("bench neighbours", pflag.ContinueOnError)
	var names []string
	for _, m := range misbehaviours {
		names = append(names, m.name)
	}
	f.StringSliceVar(&o.rows, "rows", []string{"*"}, "rows to measure, as patterns: "+strings.Join(names, ", "))
	f.StringSliceVar(&o.systems, "systems", []string{"kvorum", "etcd"}, "systems to measure")
	f.DurationVar(&o.time, "time", quietTTL+time.Second, "time of each row; no lease can expire in less than "+quietTTL.String())
	f.Uint64Var(&o.openFiles, "open-files", 4096, "limit of open files of every process, which the leak of connections reaches")
	f.StringVar(&o.bin, "bin", "", "folder with the servers' programs; built if empty")
	f.StringVar(&o.dir, "dir", "", "folder for the data; a temporary one if empty")
	f.StringVar(&o.markdown, "markdown", "", "page to write the table into; what is written above it by hand stays")
	f.StringVar(&o.noisyAt, "noisy-at", "", "be the noisy client of one row, at this server")
	f.Lookup("noisy-at").Hidden = true
	if err := f.Parse(args); err != nil {
		return o, err
	}
	for _, p := range o.rows {
		if !slices.ContainsFunc(names, func(name string) bool { return pattern.Matches(p, name) }) {
			return o, fmt.Errorf("--rows %s matches none of %s", p, strings.Join(names, ", "))
		}
	}
	switch {
	case len(o.systems) == 0 || slices.ContainsFunc(o.systems, func(s string) bool { return s != "kvorum" && s != "etcd" }):
		return o, errors.New("--systems must be kvorum, etcd or both")
	case o.time <= 0 || o.openFiles < 1024 || f.NArg() > 0:
		return o, errors.New("--time must be positive and --open-files at least 1024, and there are no arguments")
	}
	return o, nil
}

// Run is the command "bench neighbours". It fails if Kvorum misses a goal.
func Run(ctx context.Context, args []string) error {
	o, err := neighbourFlags(args)
	if err != nil {
		return err
	}
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	if o.noisyAt != "" {
		return runNoisy(ctx, o)
	}
	if o.dir, err = procs.NewWorkDir(o.dir); err != nil {
		return err
	}
	defer os.RemoveAll(o.dir)
	if o.bin == "" {
		if o.bin, err = drivers.Build(ctx, o.dir); err != nil {
			return err
		}
	}
	r := heading{began: time.Now()}
	r.versions, err = drivers.Versions(ctx, o.bin)
	// Child processes inherit both limits.
	err = errors.Join(err, os.Setenv("GOMEMLIMIT", strconv.Itoa(memoryGoal/4*3)),
		syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: o.openFiles, Max: o.openFiles}))
	if err != nil {
		return err
	}
	results := impacts{}
	for _, m := range misbehaviours {
		for _, system := range o.systems {
			if !pattern.MatchesAny(o.rows, m.name) || system == "etcd" && m.etcd == nil || ctx.Err() != nil {
				continue
			}
			res, err := o.measure(ctx, m, system)
			if err != nil {
				failure := strings.ReplaceAll(fmt.Sprintf("%s %s: %v", system, m.name, err), "\n", "; ")
				fmt.Fprintln(os.Stderr, "FAILED", failure)
				r.failed = append(r.failed, failure)
				continue
			}
			fmt.Fprintf(os.Stderr, "%s %s: %+v\n", system, m.name, *res)
			results[[2]string{m.name, system}] = res
		}
	}
	if err := errors.Join(ctx.Err(), results.save(r, o.markdown)); err != nil {
		return err
	}
	if failed := append(results.missedGoals(), r.failed...); len(failed) > 0 {
		return errors.New(strings.Join(failed, "; "))
	}
	return nil
}

// measure runs one row on a new cluster. Both clients connect to the same follower, so they also share its
// connection to the leader.
func (o neighbourOptions) measure(ctx context.Context, m misbehaviour, name string) (*impact, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute+o.time)
	defer cancel()
	dir, err := os.MkdirTemp(o.dir, name)
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	var s tenanted = &sharedKvorum{drivers.NATSKV{Bin: o.bin, FanOuts: 2, Flags: []string{"--nats-kv"}}}
	if name == "etcd" {
		s = &sharedEtcd{drivers.Etcd{Bin: o.bin}}
	}
	defer s.Stop()
	url, err := s.startShared(ctx, dir, m.fills)
	if err != nil {
		return nil, fmt.Errorf("starting: %w", err)
	}
	q, err := s.neighbour(ctx, url)
	if err != nil {
		return nil, fmt.Errorf("the neighbour: %w", err)
	}
	defer q.session.Close()
	res := &impact{}
	q.load(ctx, func() { time.Sleep(quietIdleTime / 5) })
	res.idle = q.load(ctx, func() { time.Sleep(quietIdleTime) }).P99
	if q.errs.First != nil {
		return nil, fmt.Errorf("the neighbour alone: %w", q.errs.First)
	}
	var pids []int
	for _, p := range s.Servers().Procs {
		pids = append(pids, p.Pid())
	}
	peaks := procs.PeakMemory(ctx, 20*time.Millisecond, pids...)
	outcome, stop, err := o.startNoisy(ctx, m, name, url)
	if err != nil {
		return nil, err
	}
	defer stop()
	res.p99 = q.load(ctx, func() {
		wait.Sleep(ctx, o.time)
		res.noisy = <-outcome
	}).P99
	if res.noisy == "" {
		return nil, errors.New("the noisy client failed")
	}
	res.lost, res.memory = q.losses(ctx), peaks() // while the noisy client still holds what it has leaked
	for _, p := range s.Servers().Procs {
		if !p.Running() {
			res.lost = append(res.lost, "the server "+p.Name)
		}
	}
	return res, nil
}

// startNoisy runs the noisy client as a process, so that its garbage and goroutines do not delay the neighbour.
// The outcome is empty if it fails.
func (o neighbourOptions) startNoisy(ctx context.Context, m misbehaviour, system, url string) (outcome <-chan string, stop func(), err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	cmd := exec.CommandContext(ctx, self, "neighbours", "--noisy-at", url, "--rows", m.name, "--systems", system,
		"--time", o.time.String(), "--open-files", fmt.Sprint(o.openFiles))
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, process.Attributes(syscall.SIGKILL)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, nil, err
	}
	line := make(chan string, 1)
	go func() {
		text, _ := bufio.NewReader(out).ReadString('\n')
		line <- strings.TrimSpace(text)
	}()
	return line, func() { _, _ = cmd.Process.Kill(), cmd.Wait() }, nil
}
