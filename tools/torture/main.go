//go:build linux

package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/internal/testkit/s3test"
)

func main() { svc.Main("torture", run) }

// run reads the command line, builds what is tortured, and tortures it in a
// process of its own.
func run(ctx context.Context, args []string) error {
	fs := svc.Flags("torture")
	var o options
	fs.DurationVar(&o.time, "time", time.Minute, "how long faults are injected; 0 injects each kind once")
	fs.DurationVar(&o.phase, "phase", 2*time.Minute, "how long clients work before what they saw is judged")
	fs.StringSliceVar(&o.faults, "faults", nil, "kinds of faults, of: "+kindNames()+" (default all)")
	fs.Uint64Var(&o.seed, "seed", 0, "decides which faults come when (default a fresh one)")
	fs.IntVar(&o.rate, "rate", 500, "requests a second")
	fs.StringVar(&o.bin, "bin", "", "folder with the programs that \"make build\" makes (default: built from this repository)")
	fs.StringVar(&o.dir, "dir", "", "folder of the run, kept on failure (default a fresh one)")
	fs.StringVar(&o.disk, "disk", "power", "disks of the nodes: power, which can fail, or host, which are this machine's")
	fs.StringVar(&o.mutant, "mutant", "", "builds the services with this planted mistake (internal/testkit/sim/TRACK-RECORD.md), which has to be found")
	fs.BoolVar(&o.containers, "containers", false, "tortures the stack of docker-compose.yml instead; to be run from the repository")
	fs.BoolVar(&o.users, "users", true, "enable authentication, and grant and revoke the permissions of one client; --hub and --containers turn it off")
	fs.BoolVar(&o.hub, "hub", false, "all clients connect to three stock NATS servers, configured by kvorum nats-config, which fail too")
	fs.BoolVar(&o.soak, "soak", false, "run a soak test: scaled-down lifetimes and sizes, TLS, users and long-lived clients (tools/torture/README.md)")
	fs.BoolVar(&o.race, "race", false, "with --soak: build the services with the race detector, and do not check their resources")
	fs.StringVar(&o.reportFile, "report", "", "file for the report as JSON")
	if err := svc.Parse(fs, args); err != nil {
		return err
	}
	if !fs.Changed("users") && (o.hub || o.containers) {
		o.users = false
	}
	if os.Getenv(isolated) != "" {
		return tortured(ctx, o)
	}
	if err := checkSoakFlags(fs, o); err != nil {
		return err
	}
	if o.hub && (o.soak || o.containers || o.users) {
		return svc.Usagef("--hub cannot be combined with --soak, --containers or --users")
	}
	if o.seed == 0 {
		o.seed = rand.Uint64N(1 << 32)
		args = append(args, "--seed", strconv.FormatUint(o.seed, 10))
	}
	if err := removeLeftovers(); err != nil {
		return err
	}
	dir, err := makeDir(o.dir)
	if err != nil {
		return err
	}
	args = append(args, "--dir", dir)
	if o.hub {
		if err := provideHub(ctx, dir, o); err != nil {
			return err
		}
	}
	if err := s3test.Build(); err != nil {
		return err
	}
	if o.bin == "" {
		if err := build(ctx, dir, o); err != nil {
			return err
		}
		args = append(args, "--bin", dir)
	}
	return isolate(ctx, args, !o.containers)
}

// tortured is the part that runs isolated. It prints the report and leaves the
// folder where there is something to look at.
func tortured(ctx context.Context, o options) error {
	say("seed %d, in %s", o.seed, o.dir)
	t := &torture{options: o, rng: rand.New(rand.NewPCG(o.seed, 0))}
	if o.soak {
		return runSoak(ctx, t)
	}
	err := t.work(ctx)
	if t.report == nil {
		return err
	}
	switch {
	case err != nil:
		t.report.Verdict = "FAILED: " + err.Error()
		t.report.Evidence = o.dir
	case ctx.Err() != nil:
		t.report.Verdict = "interrupted, nothing wrong until then"
	default:
		t.report.Verdict = "passed: no acknowledged write was lost, no read was stale, the backup restores the cluster"
	}
	t.report.print(os.Stdout)
	if o.reportFile != "" {
		err = errors.Join(err, t.report.write(o.reportFile))
	}
	if t.report.Evidence == "" {
		return errors.Join(err, os.RemoveAll(o.dir))
	}
	return errors.Join(err, t.report.write(filepath.Join(o.dir, "report.json")), os.Remove(filepath.Join(o.dir, runningFile)))
}

func kindNames() string {
	var names []string
	for _, k := range kinds {
		names = append(names, k.name)
	}
	return strings.Join(names, ",")
}

// The programs.
const (
	nodeProgram  = "github.com/kvorum/kvorum/services/node/cmd/kvorum-node"
	watchProgram = "github.com/kvorum/kvorum/services/watch/cmd/kvorum-watch"
	etcdProgram  = "github.com/kvorum/kvorum/services/etcd/cmd/kvorum-etcd"
	commandLine  = "github.com/kvorum/kvorum/tools/kvorum"
)

// build builds them.
func build(ctx context.Context, dir string, o options) error {
	tags := ""
	if o.mutant != "" {
		tags = "mutants"
	}
	// Static, since they may run in containers. Both variants share the build cache of the Makefile.
	mode, cgo := "-trimpath", "CGO_ENABLED=0"
	if o.race {
		mode, cgo = "-race", "CGO_ENABLED=1"
	}
	// Stack traces and race reports need no DWARF, and linking is much faster without it.
	args := []string{"build", mode, "-ldflags=-w", "-tags", tags, "-o", dir + "/"}
	if o.soak {
		overlay, err := scaledSources(ctx, dir)
		if err != nil {
			return err
		}
		args = append(args, "-overlay", overlay)
	}
	cmd := exec.CommandContext(ctx, "go", append(args, nodeProgram, watchProgram, etcdProgram, commandLine)...)
	cmd.Env = append(os.Environ(), cgo)
	return runCommand(cmd)
}

// runningFile is in a run's folder while it runs, with the number of its process.
const runningFile = "running"

// dirPattern is how folders of runs are named, where no other is given.
const dirPattern = "kvorum-torture-*"

func makeDir(dir string) (string, error) {
	var err error
	if dir == "" {
		if dir, err = os.MkdirTemp("", dirPattern); err != nil {
			return "", err
		}
	} else if err = os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	} else if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		return "", errors.Join(svc.Usagef("--dir %s is not empty: the torture removes it when it has passed", dir), err)
	}
	return dir, os.WriteFile(filepath.Join(dir, runningFile), []byte(strconv.Itoa(os.Getpid())), 0o600)
}

// removeLeftovers removes the folders of runs that were killed.
func removeLeftovers() error {
	files, err := filepath.Glob(filepath.Join(os.TempDir(), dirPattern, runningFile))
	if err != nil {
		return err
	}
	for _, f := range files {
		b, err := os.ReadFile(f)
		pid, invalid := strconv.Atoi(string(b))
		if err != nil || invalid != nil || syscall.Kill(pid, 0) == nil {
			continue
		}
		if err := os.RemoveAll(filepath.Dir(f)); err != nil {
			return err
		}
	}
	return nil
}
