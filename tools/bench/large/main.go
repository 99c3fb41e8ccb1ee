// Command large measures a large store under a steady write load. It loads one node, and then joins
// two more, compacts, defragments, backs up, deletes a tenth of the keys and restarts the leader after
// kill -9. The output is a Markdown table of the steps.
//
//	go run ./large --bin ../../bin --gigabytes 20 --keys 10000000
//
// With --cpus and --memory, a small store shows what a store larger than the memory does on busy processors.
// --bin can have the programs of another release.
//
// It fails if a step fails, if a node's anonymous memory exceeds 512 MiB, or if a write waits for more
// than a second in another step than the load, the delete and the restart.
package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"
)

type options struct {
	gigabytes, cpus       float64
	keys, rate, mebibytes int
	steps                 []string
	stepLimit             time.Duration
	bin, dir, markdown    string
}

const (
	giga = 1e9
	// A node takes diskFactor times the data, including the history of the steady load, and diskBase for its log, merges
	// and --min-free-bytes.
	diskFactor = 1.5
	diskBase   = 1.5 * giga
)

func (o options) valueBytes() int { return int(o.gigabytes*giga/float64(o.keys)) - len(o.key(0)) }

func flags(args []string) (o options, err error) {
	f := pflag.NewFlagSet("large", pflag.ContinueOnError)
	f.Float64Var(&o.gigabytes, "gigabytes", 20, "size of all keys and values")
	f.IntVar(&o.keys, "keys", 0, "number of keys; 0: 500,000 per gigabyte")
	f.IntVar(&o.rate, "rate", 500, "puts per second beside every step")
	f.Float64Var(&o.cpus, "cpus", 0, "CPU quota of each node, from after the joins; needs control groups of version 1")
	f.IntVar(&o.mebibytes, "memory", 0, "memory limit of each node in MiB, with its page cache; needs control groups of version 1")
	f.StringSliceVar(&o.steps, "steps", strings.Fields("alone compact defragment backup delete restart"), "steps after the joins, in this order; delete-parts can replace delete")
	f.DurationVar(&o.stepLimit, "step-limit", 0, "stop waiting for a backup or a defragmentation after this long; the latter goes on, so make it the last step")
	f.StringVar(&o.bin, "bin", "", "folder with kvorum and kvorum-node")
	f.StringVar(&o.dir, "dir", os.TempDir(), "folder for the nodes' logs, and for their data, which is removed afterwards")
	f.StringVar(&o.markdown, "markdown", "", "file for the report, besides stdout")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if o.keys == 0 {
		o.keys = int(o.gigabytes * 500_000)
	}
	known, deletes := (&cluster{options: o}).selectable(), 0
	for _, name := range o.steps {
		if known[name].run == nil {
			return o, fmt.Errorf("--steps: %q is none of %s", name, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
		if strings.HasPrefix(name, "delete") {
			deletes++
		}
	}
	switch {
	case deletes > 1:
		return o, errors.New("--steps can have only one delete")
	case (o.cpus != 0 && o.cpus < 0.01) || o.mebibytes < 0 || o.stepLimit < 0:
		return o, errors.New("--cpus must be at least 0.01, and --memory and --step-limit must not be negative")
	case o.bin == "" || f.NArg() > 0:
		return o, errors.New("--bin is required, and there are no arguments")
	case o.keys < 100 || o.keys > keysMax || o.rate < 1 || o.rate > 100_000:
		return o, fmt.Errorf("--keys must be 100 to %d, and --rate 1 to 100000", keysMax)
	case o.valueBytes() < 1 || o.valueBytes() > txnBytes:
		return o, fmt.Errorf("a value would have %d bytes, must be 1 to %d: change --gigabytes or --keys", o.valueBytes(), txnBytes)
	}
	return o, nil
}

// checkSpace says which size fits into the free bytes, and fails if that is too small.
func checkSpace(o options, free float64) (string, error) {
	needed, fits := nodes*(diskFactor*o.gigabytes*giga+diskBase), max(0, (free/nodes-diskBase)/diskFactor)
	text := fmt.Sprintf("%g GB on %d nodes need %.1f GB of disk; %s has %.1f GB free, enough for %.1f GB", o.gigabytes, nodes, needed/giga, o.dir, free/giga, float64(int(fits/giga*10))/10)
	if needed > free {
		return "", errors.New(text)
	}
	return text, nil
}

func run(o options) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(o.dir, &fs); err != nil {
		return fmt.Errorf("the free space of %s: %w", o.dir, err)
	}
	space, err := checkSpace(o, float64(fs.Bavail)*float64(fs.Bsize))
	if err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, space)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	c, err := startCluster(ctx, o, abort)
	if err != nil {
		return err
	}
	defer c.stop()
	results, err := c.runSteps(ctx)
	text := report(o, c.version, results)
	fmt.Print(text)
	if o.markdown != "" {
		err = errors.Join(err, os.WriteFile(o.markdown, []byte(text), 0o644))
	}
	return errors.Join(err, missedGoals(results))
}

func main() {
	o, err := flags(os.Args[1:])
	if err == nil {
		err = run(o)
	}
	if err != nil && !errors.Is(err, pflag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "large:", err)
		os.Exit(1)
	}
}
