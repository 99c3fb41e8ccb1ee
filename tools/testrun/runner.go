package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/system/process"
)

const (
	// stepTimeout fails a step that hangs, and leaves room for a busy machine.
	stepTimeout = 70 * time.Minute
	// shareMin is the least part of a budget that a step gets: in less, it may only link its tests.
	shareMin = 20 * time.Second
	// raceReport begins the names of the files to which programs write their data races. They keep running after one.
	raceReport = "race"
)

// runner runs phases and records their results.
type runner struct {
	options
	phases    []phase
	scheduled map[string]bool
	results   *results
	work      string
	started   time.Time
	out       io.Writer   // used by several goroutines
	tested    atomic.Bool // a Go test has a result
}

func newRunner(o options, all []phase, out io.Writer) (_ *runner, err error) {
	r := &runner{options: o, phases: all, scheduled: map[string]bool{}, started: time.Now(), out: out}
	if r.results, err = openResults(os.Getenv("KVORUM_TEST_RESULTS")); err != nil {
		return nil, err
	}
	r.work, err = os.MkdirTemp("", "kvorum-work-")
	return r, err
}

// finish prints the summary, and returns an error unless everything has passed.
func (r *runner) finish(ctx context.Context) error {
	fmt.Fprintf(r.out, "\n== summary (after %.0f s)\n", time.Since(r.started).Seconds())
	err := errors.Join(r.results.close(r.out, r.notPassed()), context.Cause(ctx), os.RemoveAll(r.work))
	if err == nil && r.run != "" && !r.tested.Load() {
		return fmt.Errorf("no test that matches %s has run to its end", r.run)
	}
	if err == nil {
		fmt.Fprintln(r.out, "PASSED")
	}
	return err
}

// notPassed returns a line with the command that runs the phases which have failed, were cut short or were not reached.
// It is empty if there are none, and after a search, whose rounds have different seeds.
func (r *runner) notPassed() string {
	var names []string
	for _, e := range r.results.events {
		if e.Phase != "" && e.Action != "pass" && e.Action != "skip" && !slices.Contains(names, e.Phase) {
			names = append(names, e.Phase)
		}
	}
	if len(names) == 0 || r.time > 0 {
		return ""
	}
	var env string
	if fuzzTime := os.Getenv("FUZZTIME"); fuzzTime != "" && slices.Contains(names, "fuzz") {
		env = "FUZZTIME=" + fuzzTime + " "
	}
	return fmt.Sprintf("To run only the phases that have not passed: %ssh tests/run.sh -seed %d %s\n", env, r.seed, strings.Join(names, " "))
}

// job is one run of a phase.
type job struct {
	*runner
	phase      phase
	evidence   string
	log        *os.File
	cpu        time.Duration
	flaky      bool
	unfinished []string // what the deadline has cut short
}

func (r *runner) runPhase(ctx context.Context, p phase) {
	j, began := &job{runner: r, phase: p}, time.Now()
	if deadline, ok := ctx.Deadline(); ctx.Err() != nil || ok && time.Until(deadline) < p.takes {
		r.results.add(event{Phase: p.name, Action: "unreached"})
		return
	}
	if p.requires.condition != "" && j.shell(context.Background(), step{script: p.requires.condition}).Run() != nil {
		e := event{Phase: p.name, Action: "skip", Output: "needs " + p.requires.text}
		if p.mandatory {
			e.Action, e.Repeat = "fail", j.repeat("")
		}
		r.results.add(e)
		return
	}
	fmt.Fprintf(r.out, "== %s: %s (after %.0f s)\n", p.name, p.about, time.Since(r.started).Seconds())
	err := j.runSteps(ctx)
	e := event{Phase: p.name, Action: "pass", Elapsed: time.Since(began).Seconds(), CPU: j.cpu.Seconds()}
	if err != nil {
		e.Action, e.Output, e.Path, e.Repeat = "fail", err.Error(), j.evidence, j.repeat("")
	} else if len(j.unfinished) > 0 {
		e.Action, e.Output = "unfinished", strings.Join(j.unfinished, ", ")
	}
	if err == nil && !j.flaky {
		_ = removeTree(j.evidence) // what remains only takes space
	}
	fmt.Fprintf(r.out, "== %s: %s in %.0f s\n", p.name, e.Action, e.Elapsed)
	r.results.add(e)
}

func (j *job) runSteps(ctx context.Context) (err error) {
	if j.evidence, err = os.MkdirTemp(j.results.dir, fmt.Sprintf("%s-seed%d-", filepath.Base(j.phase.name), j.seed)); err != nil {
		return err
	}
	if j.log, err = os.Create(filepath.Join(j.evidence, "log")); err != nil {
		return err
	}
	defer j.log.Close()
	fmt.Fprintln(j.log, j.repeat(""))
	end := time.Now().Add(j.phase.budget)
	for i, s := range j.phase.steps {
		stepCtx, cancel := ctx, func() {}
		if j.phase.budget > 0 {
			stepCtx, cancel = context.WithTimeout(ctx, share(time.Until(end), len(j.phase.steps)-i))
		}
		if s.script != "" {
			err = errors.Join(err, j.runScript(stepCtx, s))
		} else if len(s.dirs) > 0 {
			err = errors.Join(err, j.runTests(stepCtx, s))
		}
		cancel()
	}
	reports, _ := fs.Glob(os.DirFS(j.evidence), raceReport+".*")
	for _, name := range reports {
		file := filepath.Join(j.evidence, name)
		report, unreadable := os.ReadFile(file)
		fmt.Fprintf(j.out, "%s", report)
		err = errors.Join(err, unreadable, fmt.Errorf("a data race: see %s", file))
	}
	return err
}

// share is the time for the next of some steps. What a step does not use goes to the later ones.
func share(left time.Duration, steps int) time.Duration {
	return min(left, max(left/time.Duration(steps), shareMin))
}

// runScript prints a script's output when it has ended, so that phases do not mix theirs.
func (j *job) runScript(ctx context.Context, s step) error {
	var output strings.Builder
	err := j.execute(ctx, s, func(r io.Reader) error {
		_, err := io.Copy(io.MultiWriter(&output, j.log), r)
		return err
	})
	fmt.Fprint(j.out, output.String())
	switch {
	case errors.Is(err, errStopped) && !strings.Contains(output.String(), "FAIL"): // some scripts go on after a failure
		j.unfinished = append(j.unfinished, "its script")
	case err != nil:
		return fmt.Errorf("%s\n%w", process.Tail(output.String(), excerptLines), err)
	}
	return nil
}

// repeat returns the command that runs the phase again, with more flags.
func (j *job) repeat(flags string) string {
	if j.count > 0 {
		flags = fmt.Sprintf("-count %d %s", j.count, flags)
	}
	var env string
	if since := os.Getenv("KVORUM_TEST_SINCE"); since != "" && j.phase.budget > 0 { // it selects the tests of those phases
		env = "KVORUM_TEST_SINCE='" + since + "' "
	}
	return fmt.Sprintf("%ssh tests/run.sh -seed %d %s%s", env, j.seed, flags, j.phase.name)
}
