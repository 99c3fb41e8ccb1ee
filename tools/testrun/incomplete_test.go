package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// fakeGo replaces the go command with a script, and returns a phase that runs it. The script
// prints an event with: emit ACTION [TEST [OUTPUT]].
func fakeGo(t *testing.T, text string) phase {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	must.OK(t, os.WriteFile("go", []byte(`#!/bin/sh
		emit() { printf '{"Package":"p","Action":"%s","Test":"%s","Output":"%s\\n"}\n' "$1" "$2" "$3"; }
		`+text), 0o700))
	return phase{name: "p", slots: 1, steps: []step{{dirs: []string{"p"}}}}
}

func TestIncompleteRunFails(t *testing.T) {
	const passes = `emit output "" PASS; emit output "" ok; emit pass`
	for _, c := range []struct{ name, script, want string }{
		{"no match", passes, "no test that matches"},
		{"TestMain exits", `emit output "" ok; emit pass`, "FAILED"},
		{"killed after a failed set-up", `
			if mkdir first; then emit output TestA "SET-UP FAILED"; emit fail TestA; kill -9 $$; fi
			emit pass TestA; ` + passes, "FAILED"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := testRunner(t)
			r.run = "TestA"
			r.schedule(t.Context(), []phase{fakeGo(t, c.script)})
			if summary, err := summaryOf(t, r); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("the run ends with %v, want %q:\n%s", err, c.want, summary)
			}
		})
	}
}

func TestKilledTestLeavesNoFiles(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	_, err := runPhases(t, t.Context(), fakeGo(t, `touch "$TMPDIR/data"; kill -9 $$`))
	if left := must.In(t).Get(os.ReadDir(os.Getenv("TMPDIR"))); err == nil || len(left) > 0 {
		t.Errorf("the run ends with %v, and leaves %v", err, left)
	}
}

func TestOutputOfStoppedTestsIsRead(t *testing.T) {
	events := `{"Action":"output","Package":"p","Test":"TestRace","Output":"WARNING: DATA RACE\n"}
		{"Action":"output","Package":"p","Test":"TestLogs","Output":"a message\n"}
		{"Action":"run","Package":"p","Test":"TestParent"}
		{"Action":"fail","Package":"p","Test":"TestParent/sub"}`
	var out strings.Builder
	summarize(must.In(t).Get(record(strings.NewReader(events+"\n"), &out)), &out)
	check(t, out.String(), []string{"FAILED p TestRace\n", "FAILED p TestParent\n", "STOPPED: p TestLogs\na message"}, []string{"FAILED p TestLogs"})
}

func TestRaceReportIsFoundInAnyDirectory(t *testing.T) {
	r := testRunner(t)
	r.results = must.In(t).Get(openResults(filepath.Join(t.TempDir(), "run [1]")))
	r.schedule(t.Context(), []phase{{name: "p", slots: 1, steps: script(`touch "$TESTRUN_EVIDENCE/race.1"`)}})
	summary, _ := summaryOf(t, r)
	check(t, summary, []string{"a data race"}, nil)
}

func TestRepeatKeepsCountAndBase(t *testing.T) {
	t.Setenv("KVORUM_TEST_SINCE", "main")
	j := job{runner: &runner{seed: 7, count: 20}, phase: phase{name: "p", budget: time.Minute}}
	check(t, j.repeat(""), []string{"KVORUM_TEST_SINCE='main' sh tests/run.sh -seed 7 -count 20 p"}, nil)
}

func TestHangingTestFailsAtTheStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		go func() {
			defer w.Close()
			fmt.Fprintln(w, `{"Action":"run","Package":"p","Test":"TestHangs"}`)
			time.Sleep(hangAfter + time.Second)
			fmt.Fprintln(w, `{"Action":"run","Package":"q","Test":"TestRuns"}`)
		}()
		var out strings.Builder
		summarize(must.In(t).Get(record(r, &out)), &out)
		check(t, out.String(), []string{"FAILED p TestHangs\n", "no progress"}, []string{"TestRuns"})
	})
}

func TestUnknownBaseFallsBackToTheDefault(t *testing.T) {
	t.Chdir(t.TempDir())
	git("init")
	for day := range changeCommitsMin + 1 {
		t.Setenv("GIT_COMMITTER_DATE", fmt.Sprintf("2020-01-%02dT00:00:00Z", day+1))
		git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--no-gpg-sign", "--allow-empty", "-m", "empty")
	}
	t.Setenv("KVORUM_TEST_SINCE", "no-such-commit")
	if got, want := findBase(), git("rev-list", "--max-parents=0", "HEAD"); got != want || got == "" {
		t.Errorf("the base is %q, want %q", got, want)
	}
}

// go test reports the test that was running as passed, and nothing about its package.
func TestExitDuringATestFails(t *testing.T) {
	enterSample(t)
	summary, err := runPhases(t, t.Context(), phase{name: "p", slots: 1, steps: []step{{dirs: []string{"quits"}}}})
	if err == nil {
		t.Errorf("the run has passed:\n%s", summary)
	}
}

func TestPackageWithoutTestsPasses(t *testing.T) {
	if summary, err := runPhases(t, t.Context(), fakeGo(t, "emit skip")); err != nil {
		t.Errorf("the run ends with %v:\n%s", err, summary)
	}
}

func TestNamedTestsAreNotTakenFromTheCache(t *testing.T) {
	p := fakeGo(t, `echo "$@" >arguments`)
	p.steps[0].cached = true
	for _, run := range []string{"", "TestA"} {
		r := testRunner(t)
		r.run = run
		r.schedule(t.Context(), []phase{p})
		if args := string(must.ReadFile(t, "arguments")); strings.Contains(args, "-count=1") != (run != "") {
			t.Errorf("with -run %q, the arguments are: %s", run, args)
		}
	}
}
