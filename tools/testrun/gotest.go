package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// runTests runs the Go tests of a step, and records their results.
func (j *job) runTests(ctx context.Context, s step) error {
	events, err := j.goTest(ctx, s)
	var failedAgain []event
	var exit *exec.ExitError
	if errors.Is(err, errStopped) {
		j.unfinished = append(j.unfinished, unfinished(s.dirs, events)...)
		if !slices.ContainsFunc(events, event.failed) {
			err = nil
		}
	} else if err == nil && slices.ContainsFunc(events, event.failed) {
		err = errors.New("a test program has hidden a failure from go test")
	} else if left := unfinished(s.dirs, events); err == nil && len(left) > 0 {
		err = fmt.Errorf("a test program has exited with status 0 during a test: %s", strings.Join(left, ", "))
	} else if errors.As(err, &exit) && exit.ExitCode() == 1 && rerun(events, func(e event) bool { // a killed go test has not run all packages
		fmt.Fprintln(j.out, "running once more:", e.Package, e.Test)
		s.dirs, s.run = []string{e.dir()}, "^"+e.Test+"$"
		again, err := j.goTest(ctx, s)
		failedAgain = filter(again, event.failed)
		return err == nil && slices.ContainsFunc(again, func(a event) bool { return a.Test == e.Test && a.Action == "pass" })
	}) {
		j.flaky, err = true, nil
	}
	// The summary shows one failure of each test, and the second run may have got past the set-up.
	for _, e := range slices.Concat(failedAgain, events) {
		if e.Test != "" {
			j.tested.Store(true)
		}
		if passed := e.Action == "pass" || e.Action == "skip"; passed && !hasFailedParent(e, events) {
			_ = os.RemoveAll(e.Path) // what remains only takes space
		} else if !passed && e.Test != "" && !strings.Contains(e.Test, "/") {
			e.Repeat = j.repeat(fmt.Sprintf("-package %s -run '^%s$' ", e.dir(), e.Test))
		}
		j.results.add(e)
	}
	return err
}

func hasFailedParent(test event, events []event) bool {
	return slices.ContainsFunc(events, func(e event) bool {
		return e.failed() && e.Package == test.Package && strings.HasPrefix(test.Test, e.Test+"/")
	})
}

// unfinished returns the packages without a result, each with the number of tests that have passed in it.
func unfinished(dirs []string, events []event) (list []string) {
	for _, dir := range dirs {
		own := filter(events, func(e event) bool { return e.dir() == dir && !strings.Contains(e.Test, "/") })
		if !slices.ContainsFunc(own, func(e event) bool { return e.Test == "" }) {
			list = append(list, fmt.Sprintf("%s (%d passed)", dir, len(filter(own, func(e event) bool { return e.Action == "pass" }))))
		}
	}
	return list
}

// goTest returns the results even if go test fails.
func (j *job) goTest(ctx context.Context, s step) (events []event, _ error) {
	// The timeout ends a test that hangs, and leaves room for a busy machine that must build the releases. The linter runs vet.
	args := []string{"-C", cmp.Or(s.module, "."), "-json", "-vet=off", "-timeout=45m", "-tags=" + s.tag, "-run=" + s.run, "-skip=" + s.skip}
	actionGraph := filepath.Join(j.evidence, "actions.json")
	args = append(args, "-toolexec=env "+largeHeap, "-debug-actiongraph="+actionGraph)
	if !s.cached || j.time > 0 || j.run != "" { // whoever names tests wants them to run, as when repeating a failure
		args = append(args, "-count=1", "-artifacts", "-outputdir="+j.evidence)
		s.ownTemp = true // a new TMPDIR would defeat the cache
	}
	for _, dir := range s.dirs {
		relative, err := filepath.Rel(s.module, dir)
		if err != nil {
			return nil, err
		}
		args = append(args, "./"+relative)
	}
	args = append(args, strings.Fields(s.flags)...)
	if j.count > 0 {
		args = append(args, fmt.Sprint("-count=", j.count))
	}
	args = append(args, coverFlags()...)
	if s.module != "" {
		s.env += " GOWORK=off"
	}
	s.script = `exec go test "$@"`
	fmt.Fprintln(j.log, s.env, "go test", strings.Join(args, " "))
	err := j.execute(ctx, s, func(r io.Reader) (err error) {
		events, err = record(r, io.MultiWriter(j.out, j.log))
		return err
	}, args...)
	for _, e := range buildTimes(actionGraph) {
		j.results.add(e)
	}
	_ = os.Remove(actionGraph) // what remains only takes space
	return events, err
}
