// Package kubernetes is the command "bench kubernetes". It measures what the store of a real Kubernetes control plane
// costs while a Deployment is created and rolled. tools/bench/results/kubernetes.md describes the method.
package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/page"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// The systems have the names that they have in the other benchmarks.
const (
	etcd       = "etcd"
	inside     = "gateway-inside"
	standalone = "gateway"
)

var allSystems = []string{etcd, inside, standalone}

type options struct {
	systems                      []string
	pods, repeat                 int
	bin, dir, profiles, markdown string
	// programs has the path of each program by its name.
	programs map[string]string
}

func parseFlags(args []string) (o options, err error) {
	f := pflag.NewFlagSet("bench kubernetes", pflag.ContinueOnError)
	f.StringSliceVar(&o.systems, "systems", allSystems, "systems to measure")
	f.IntVar(&o.pods, "pods", 1000, "replicas of the Deployment")
	f.IntVar(&o.repeat, "repeat", 1, "runs of each system")
	f.StringVar(&o.bin, "bin", "", "folder with kvorum-node and kvorum-etcd; built if empty. etcd is built unless it is there too")
	f.StringVar(&o.dir, "dir", "", "folder for the data; a temporary one if empty")
	f.StringVar(&o.profiles, "profiles", "", "folder for CPU and heap profiles of Kvorum's processes; profiling adds to their CPU time and memory")
	f.StringVar(&o.markdown, "markdown", "", "page to write the table into; what is written above it by hand stays")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	switch {
	case len(o.systems) == 0 || slices.ContainsFunc(o.systems, func(s string) bool { return !slices.Contains(allSystems, s) }):
		return o, fmt.Errorf("--systems must be among %s", strings.Join(allSystems, ", "))
	case o.pods < 1 || o.repeat < 1 || f.NArg() > 0:
		return o, errors.New("--pods and --repeat must be positive, and there are no arguments")
	}
	return o, nil
}

// Run is the command "bench kubernetes". It fails, and writes no page, if any rollout does not complete.
func Run(ctx context.Context, args []string) error {
	o, err := parseFlags(args)
	if err != nil {
		return err
	}
	if err := o.prepareOutputs(); err != nil {
		return err
	}
	if o.dir, err = procs.NewWorkDir(o.dir); err != nil {
		return err
	}
	defer os.RemoveAll(o.dir)
	if err := o.findPrograms(ctx); err != nil {
		return err
	}
	var versions []string
	for _, name := range []string{"kvorum-node", "etcd", "kube-apiserver"} {
		out, err := exec.CommandContext(ctx, o.programs[name], "--version").Output()
		if err != nil {
			return fmt.Errorf("%s --version: %w", name, err)
		}
		first, _, _ := strings.Cut(string(out), "\n")
		versions = append(versions, first)
	}
	began, all := time.Now(), results{}
	for range o.repeat {
		for _, system := range o.systems {
			r, err := o.measure(ctx, system)
			if err != nil {
				return fmt.Errorf("%s: %w", system, err)
			}
			fmt.Fprintf(os.Stderr, "%s: %d writes in %.0f s, with %.1f s of CPU time\n", system, r.writes, r.seconds, r.cpuSeconds())
			all[system] = append(all[system], r)
		}
	}
	text := fmt.Sprintf("- %s UTC, in %v: `bench kubernetes --pods %d --repeat %d`\n- %s\n- %s\n\n%s", began.UTC().Format("2006-01-02 15:04"),
		time.Since(began).Round(time.Second), o.pods, o.repeat, procs.Machine(), page.Versions(versions), all.table())
	fmt.Print(text)
	if o.markdown == "" {
		return nil
	}
	return page.Replace(o.markdown, "The cost of Kubernetes' store", text)
}

// prepareOutputs creates the folders for the results, so that a wrong path fails before the rollouts and not after them.
func (o options) prepareOutputs() error {
	if o.profiles != "" {
		if err := os.MkdirAll(o.profiles, 0o755); err != nil {
			return fmt.Errorf("--profiles: %w", err)
		}
	}
	if o.markdown != "" {
		if err := os.MkdirAll(filepath.Dir(o.markdown), 0o755); err != nil {
			return fmt.Errorf("--markdown: %w", err)
		}
	}
	return nil
}

// findPrograms looks for the control plane, and builds the stores that --bin does not provide.
func (o *options) findPrograms(ctx context.Context) (err error) {
	o.programs = map[string]string{}
	for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
		if dir := os.Getenv("KVORUM_CONTROL_PLANE"); dir != "" {
			if o.programs[name], err = exec.LookPath(filepath.Join(dir, name)); err == nil {
				continue
			}
		}
		if o.programs[name], err = exec.LookPath(name); err != nil {
			return fmt.Errorf("%s is neither on the PATH nor in KVORUM_CONTROL_PLANE: see CONTRIBUTING.md", name)
		}
	}
	built := filepath.Join(o.dir, "bin")
	if o.bin == "" {
		o.bin = built
		if err := drivers.BuildOurs(ctx, built); err != nil {
			return err
		}
	}
	if o.bin, err = filepath.Abs(o.bin); err != nil {
		return err
	}
	for _, name := range []string{"kvorum-node", "kvorum-etcd"} {
		if o.programs[name], err = exec.LookPath(filepath.Join(o.bin, name)); err != nil {
			return err
		}
	}
	if o.programs["etcd"], err = exec.LookPath(filepath.Join(o.bin, "etcd")); err == nil {
		return nil
	}
	o.programs["etcd"] = filepath.Join(built, "etcd")
	return drivers.BuildEtcd(ctx, built)
}
