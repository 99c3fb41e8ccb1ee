// Package growth is the command "bench growth". It measures what commands, requests, console pages and listing calls
// cost in a small store and in one that is ten times as large. tools/bench/results/growth.md describes the method.
package growth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/pflag"
	"google.golang.org/grpc/grpclog"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/markdown"
	"github.com/kvorum/kvorum/tools/bench/internal/pattern"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// factor is the ratio of the two sizes.
const factor = 10

type options struct {
	rows                         []row
	keys                         int
	bin, packages, dir, markdown string
}

func parseFlags(args []string) (o options, err error) {
	f := pflag.NewFlagSet("bench growth", pflag.ContinueOnError)
	patterns := f.StringSlice("rows", []string{"*"}, "rows to measure, as patterns, such as 'kvorum log*,etcd KV.*'")
	f.IntVar(&o.keys, "keys", 10_000, "the smaller size, from 1000 to 10000")
	f.StringVar(&o.bin, "bin", "", "folder with the programs of Kvorum and its peers; built if empty")
	f.StringVar(&o.packages, "packages", "../../bin/bench/packages", "folder in which tests/conformance/install.sh has installed the Python and TypeScript packages")
	f.StringVar(&o.dir, "dir", "", "folder for the data; a temporary one if empty")
	f.StringVar(&o.markdown, "markdown", "", "page to write the worst rows into; its introduction stays")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	if o.keys < 1000 || o.keys > 10_000 || f.NArg() > 0 {
		return o, errors.New("--keys must be from 1000 to 10000, and there are no arguments")
	}
	o.rows = allRows()
	for _, p := range *patterns {
		if !slices.ContainsFunc(o.rows, func(r row) bool { return pattern.Matches(p, r.name()) }) {
			return o, fmt.Errorf("--rows %s matches no row: they are in tools/bench/internal/growth/rows_*.go", p)
		}
	}
	o.rows = slices.DeleteFunc(o.rows, func(r row) bool { return !pattern.MatchesAny(*patterns, r.name()) })
	o.packages, err = filepath.Abs(o.packages)
	return o, err
}

// Run is the command "bench growth". It fails if a job fails, but not if a row is marked.
func Run(ctx context.Context, args []string) error {
	o, err := parseFlags(args)
	if err != nil {
		return err
	}
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	if o.dir, err = procs.NewWorkDir(o.dir); err != nil {
		return err
	}
	defer os.RemoveAll(o.dir)
	if o.bin == "" {
		o.bin, err = drivers.Build(ctx, o.dir)
	} else {
		o.bin, err = filepath.Abs(o.bin)
	}
	if err != nil {
		return err
	}
	versions, err := drivers.Versions(ctx, o.bin)
	if err != nil {
		return err
	}
	began := time.Now()
	results := make([]result, len(o.rows))
	for i, r := range o.rows {
		results[i].row = r
	}
	for size, keys := range []int{o.keys, factor * o.keys} {
		if err := measureSize(ctx, o, size, keys, results); err != nil {
			return fmt.Errorf("%d keys: %w", keys, err)
		}
	}
	setup := fmt.Sprintf("n is %d and %d. %s. %s. The run took %v.\n", o.keys, factor*o.keys, markdown.Versions(versions), procs.Machine(),
		time.Since(began).Round(time.Second))
	fmt.Print(setup, tables(results))
	for _, r := range results {
		err = errors.Join(err, r.err)
	}
	if err != nil || o.markdown == "" {
		return err
	}
	return markdown.Replace(o.markdown, "Growth", setup+tables(worst(results)))
}

// measureSize starts and fills the servers, and measures all rows, stage by stage. The peers run only at the larger size.
func measureSize(ctx context.Context, o options, size, keys int, results []result) error {
	ours, peers, stop, err := start(ctx, o, keys)
	defer stop()
	if err == nil && size == 1 {
		err = peers.fill(ctx, o.rows)
	}
	if err != nil {
		return err
	}
	for stage, steps := range stageSteps {
		if err := errors.Join(ours.runAll(ctx, steps), peers.etcd.runAll(ctx, steps)); err != nil {
			return err
		}
		for i := range results {
			r := &results[i]
			if int(r.stage) != stage || r.err != nil {
				continue
			}
			began := time.Now()
			r.ours[size], err = ours.measure(ctx, r.row)
			if peerRow, peer := peers.of(r.row); err == nil && peer != nil && size == 1 {
				r.peer, err = peer.measure(ctx, peerRow)
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				r.err = fmt.Errorf("%s: %w", r.name(), err)
			}
			fmt.Fprintf(os.Stderr, "%7d keys %5.1f s %7s ms  %v\n", keys, time.Since(began).Seconds(), milliseconds(r.ours[size].cpuSeconds), cmp.Or[any](r.err, r.name()))
		}
	}
	return nil
}
