package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/grpclog"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// run measures or reads what was measured, and shows it.
func run(ctx context.Context, o options) error {
	var rep, earlier *report
	var err error
	if o.with != "" {
		if earlier, err = readReport(o.with); err != nil {
			return err
		}
	}
	if o.from != "" {
		rep, err = readReport(o.from)
	} else {
		rep, err = measureAll(ctx, o)
	}
	if rep == nil || o.from != "" && err != nil {
		return err
	}
	if earlier != nil {
		rep.with(earlier)
	}
	rep.print(os.Stdout)
	if o.json != "" {
		err = errors.Join(err, rep.save(o.json))
	}
	if o.charts != "" {
		err = errors.Join(err, rep.saveCurves(o.charts), rep.saveLatencyCharts(o.charts))
	}
	if o.markdown != "" {
		err = errors.Join(err, rep.saveMarkdown(o.markdown, o.goals))
	}
	if o.summary != "" {
		err = errors.Join(err, rep.saveSection(o.summary, sectionNamed(o.section)))
	}
	if err == nil && len(rep.Failed) > 0 {
		err = fmt.Errorf("%d rows failed", len(rep.Failed))
	}
	return err
}

// measureAll is all repeats. The report is as far as it came if there is an
// error.
func measureAll(ctx context.Context, o options) (*report, error) {
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard)) // it tells of every connection that ends
	dir, err := procs.NewWorkDir(o.dir)
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if o.bin == "" {
		if o.bin, err = drivers.Build(ctx, dir); err != nil {
			return nil, err
		}
	}
	rep := &report{Date: time.Now(), Command: "bench " + strings.Join(os.Args[1:], " "), Machine: procs.Machine(), Systems: o.systems, Rounds: o.rounds}
	if rep.Versions, err = drivers.Versions(ctx, o.bin); err != nil {
		return nil, err
	}
	baselineBin := ""
	if o.baseline != "" {
		if baselineBin, err = o.linkBaseline(dir); err != nil {
			return nil, err
		}
		versions, err := drivers.Versions(ctx, baselineBin)
		if err != nil {
			return nil, err
		}
		rep.Versions = append(rep.Versions, "baseline "+versions[0])
	}
	rep.Rows = slices.DeleteFunc(o.names(), func(name string) bool {
		return !slices.ContainsFunc(slices.Concat(o.systems, []string{limitSystem}), func(s string) bool { return o.wanted(name, s, 0) })
	})
	together := 1 // systems whose clusters run side by side; the idle ones take a little CPU time
	if o.rounds > 1 {
		together = len(o.systems)
	}
	var longest time.Duration
	for n := range o.repeat {
		began := time.Now()
		if o.limit > 0 && began.Add(longest).Sub(rep.Date) > o.limit {
			fmt.Fprintf(os.Stderr, "%d repeats are what %v is enough for\n", n, o.limit)
			break
		}
		fmt.Fprintf(os.Stderr, "repeat %d of %d\n", n+1, o.repeat)
		measureLimits(ctx, o, dir, n, rep)
		for _, rows := range turns(rowsOf(o)) {
			for systems := range slices.Chunk(drivers.Rotate(o.systems, n), together) {
				runners, err := runnersOf(systems, baselineBin, runner{options: o, report: rep, dir: dir, turn: n})
				if err != nil {
					return rep, err
				}
				alternate(ctx, rows, o.rounds, drivers.Rotate(runners, n)...)
			}
		}
		if ctx.Err() != nil {
			break
		}
		longest = max(longest, time.Since(began))
	}
	rep.Took = time.Since(rep.Date)
	return rep, ctx.Err()
}

// runnersOf returns a copy of the template for each system, and another for its baseline if it has one.
func runnersOf(systems []string, baselineBin string, template runner) (runners []*runner, err error) {
	if baselineBin != "" {
		systems = withBaselines(systems)
	}
	for _, name := range systems {
		r, bin := template, template.bin
		if name, r.isBaseline = strings.CutSuffix(name, baselineSuffix); r.isBaseline {
			bin = baselineBin
		}
		if r.system, err = drivers.New(name, bin); err != nil {
			return nil, err
		}
		runners = append(runners, &r)
	}
	return runners, nil
}

// turns are the rows that a system runs until it is another one's turn: those that
// share a cluster, those that share a relayed one, then each of the others.
func turns(rows []row) [][]row {
	all := [][]row{nil, nil}
	for _, x := range rows {
		switch {
		case x.fresh:
			all = append(all, []row{x})
		case x.relayed:
			all[1] = append(all[1], x)
		default:
			all[0] = append(all[0], x)
		}
	}
	return all
}

func measureLimits(ctx context.Context, o options, dir string, repeat int, rep *report) {
	rows := slices.DeleteFunc(limitRows(o.clients, o.watchers, o.sharings), func(l limitRow) bool { return !o.wanted(l.name, limitSystem, repeat) })
	if len(rows) == 0 {
		return
	}
	l := &limits{bench: newBench(o), bin: o.bin}
	l.home = filepath.Join(dir, limitSystem)
	defer os.RemoveAll(l.home)
	defer l.group.Kill()
	if err := errors.Join(os.MkdirAll(l.home, 0o700), l.start(l.home)); err != nil {
		rep.fail(rows[0].name, limitSystem, err)
		return
	}
	for _, x := range slices.Repeat(rows, o.rounds) {
		fmt.Fprintln(os.Stderr, x.name)
		res, err := x.run(ctx, l)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			rep.fail(x.name, limitSystem, err)
		default:
			rep.add(x.name, limitSystem, res)
		}
	}
}
