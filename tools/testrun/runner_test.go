package main

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

func testRunner(t *testing.T, all ...phase) *runner {
	t.Setenv("KVORUM_TEST_COVER", "")
	t.Setenv("KVORUM_TEST_RESULTS", t.TempDir())
	return must.In(t).Get(newRunner(options{seed: 7, slots: 1}, all, io.Discard))
}

func summaryOf(t *testing.T, r *runner) (string, error) {
	err := r.finish(t.Context())
	return string(must.ReadFile(t, filepath.Join(r.results.dir, "summary"))), err
}

func runPhases(t *testing.T, ctx context.Context, phases ...phase) (summary string, _ error) {
	r := testRunner(t, phases...)
	r.schedule(ctx, filter(phases, func(p phase) bool { return p.tier != "setup" }))
	return summaryOf(t, r)
}

func check(t *testing.T, got string, wanted, unwanted []string) {
	t.Helper()
	for _, s := range wanted {
		if !strings.Contains(got, s) {
			t.Errorf("%q is missing from:\n%s", s, got)
		}
	}
	for _, s := range unwanted {
		if strings.Contains(got, s) {
			t.Errorf("unexpected %q in:\n%s", s, got)
		}
	}
}

func TestFailureHidesNoLaterStep(t *testing.T) {
	summary, err := runPhases(t, t.Context(),
		phase{name: "build", tier: "setup", slots: 1, steps: script(`echo export BUILT=yes >"$TESTRUN_EXPORTS"`)},
		phase{name: "a", slots: 1, needs: []string{"build"}, steps: []step{{script: "echo first; false; echo never"}, {script: "echo built $BUILT; false"}}},
		phase{name: "b", slots: 1, requires: requirement{"have sh no-such-program", "a program"}, steps: script("false")},
		phase{name: "c", slots: 1, requires: requirement{"have sh", "a shell"}, steps: script(`touch "$TESTRUN_EVIDENCE/race.1"`)},
	)
	check(t, summary, []string{"FAILED a\n    first", "built yes", "sh tests/run.sh -seed 7 a\n", "SKIPPED b: needs a program", "FAILED c\n    a data race"},
		[]string{"never", "FAILED b"})
	if err == nil {
		t.Error("the run has passed")
	}
}

func TestMandatoryPhaseIsNotSkipped(t *testing.T) {
	summary, err := runPhases(t, t.Context(),
		phase{name: "a", slots: 1, mandatory: true, requires: requirement{"have no-such-program", "a program"}, steps: script("true")},
		phase{name: "b", slots: 1, mandatory: true, requires: requirement{"have sh", "a shell"}, steps: script("true")},
	)
	check(t, summary, []string{"FAILED a\n    needs a program"}, []string{"SKIPPED", "FAILED b"})
	if err == nil {
		t.Error("the run has passed")
	}
}

func TestEvidenceOfFailedTestsIsKept(t *testing.T) {
	enterSample(t)
	summary, _ := runPhases(t, t.Context(), phase{name: "p", slots: 1, steps: []step{{dirs: []string{"logs"}, run: "Good|Bad"}}})
	check(t, summary, []string{"to repeat: sh tests/run.sh -seed 7 -package logs -run '^TestBad$' p\n"}, nil)
	dirs := regexp.MustCompile(`evidence: (.*)`).FindAllStringSubmatch(summary, -1)
	if len(dirs) != 2 {
		t.Fatalf("the phase and the test must have evidence:\n%s", summary)
	}
	check(t, string(must.ReadFile(t, filepath.Join(dirs[0][1], "log"))), []string{"lost write", "-seed 7"}, nil)
	check(t, string(must.ReadFile(t, filepath.Join(dirs[1][1], "node.log"))), []string{"TestBad 7"}, nil)
	if kept := must.In(t).Get(os.ReadDir(filepath.Dir(dirs[1][1]))); len(kept) != 1 {
		t.Errorf("the artifacts are %v", kept)
	}
}

func TestFailedTestKeepsTheEvidenceOfItsSubtests(t *testing.T) {
	enterSample(t)
	summary, _ := runPhases(t, t.Context(), phase{name: "p", slots: 1, steps: []step{{dirs: []string{"logs"}, run: "Parent"}}})
	dir := regexp.MustCompile(`evidence: (.*)`).FindStringSubmatch(summary)[1]
	if out, _ := exec.Command("grep", "-r", "TestParent/sub 7", dir).CombinedOutput(); !strings.Contains(string(out), "node.log") {
		t.Errorf("the subtest's log is not in %s: %s", dir, out)
	}
}

type writerFunc func([]byte)

func (f writerFunc) Write(b []byte) (int, error) {
	f(b)
	return len(b), nil
}

func TestStoppedTestHasNotFailed(t *testing.T) {
	enterSample(t)
	t.Setenv("HANGS", filepath.Join(t.TempDir(), "hangs"))
	ctx, stop := context.WithCancel(waittest.Context(t))
	go func() {
		wait.Poll(ctx, time.Millisecond, func() bool { dir, _ := os.ReadFile(os.Getenv("HANGS")); return len(dir) > 0 })
		stop()
	}()
	summary, err := runPhases(t, ctx,
		phase{name: "p", slots: 1, steps: []step{{dirs: []string{"logs"}, run: "Hangs"}}}, phase{name: "later", slots: 1, steps: script("false")})
	must.OK(t, err)
	check(t, summary, []string{"OUT OF TIME p: logs (0 passed)\n", "NOT REACHED later\n"}, nil)
	if _, err := os.Stat(string(must.ReadFile(t, os.Getenv("HANGS")))); err == nil {
		t.Error("the temporary directory of the stopped test remains")
	}
}

func TestFailureBeforeTheStopCounts(t *testing.T) {
	enterSample(t)
	ctx, stop := context.WithCancel(waittest.Context(t))
	defer stop()
	r := testRunner(t)
	r.out = writerFunc(func(b []byte) {
		if strings.Contains(string(b), "lost write") {
			stop()
		}
	})
	r.schedule(ctx, []phase{{name: "p", slots: 1, steps: []step{{dirs: []string{"logs"}, run: "Bad|Hangs"}}}})
	summary, _ := summaryOf(t, r)
	check(t, summary, []string{"FAILED p\n", "FAILED logs TestBad\n"}, []string{"TestHangs"})
}

func TestPhasesThatHaveNotPassedAreNamed(t *testing.T) {
	r := testRunner(t)
	r.schedule(t.Context(), []phase{
		{name: "passes", steps: script("true")},
		{name: "fails", steps: script("false")},
		{name: "is-skipped", requires: requirement{"false", "something"}},
	})
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	r.schedule(interrupted, []phase{{name: "is-not-reached", steps: script("true")}})
	summary, _ := summaryOf(t, r)
	check(t, summary, []string{"the phases that have not passed: sh tests/run.sh -seed 7 fails is-not-reached\n"}, nil)
}

func TestBudgetEndsAPhase(t *testing.T) {
	summary, err := runPhases(t, t.Context(), phase{name: "p", slots: 1, budget: 50 * time.Millisecond, steps: script("sleep 120; false")})
	must.OK(t, err)
	check(t, summary, []string{"OUT OF TIME p"}, nil)
	got := []time.Duration{share(3*time.Minute, 3), share(3*time.Minute, 100), share(time.Second, 2)}
	if want := []time.Duration{time.Minute, shareMin, time.Second}; !slices.Equal(got, want) {
		t.Errorf("the shares are %v, want %v", got, want)
	}
}

func TestNoProcessOutlivesItsStep(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
	t.Chdir(t.TempDir())
	// One child leaves the process group, and the other clears its environment.
	must.In(t).Get(runPhases(t, t.Context(), phase{name: "p", slots: 1, steps: script(`
		for escape in setsid "env -i"; do
			mkfifo started
			$escape sh -c 'echo $$ >started; sleep 300; true' >/dev/null 2>&1 &
			cat started >>pids
			rm started
		done`)}))
	for pid := range strings.FieldsSeq(string(must.ReadFile(t, "pids"))) {
		waittest.Until(t, "the end of process "+pid, func() bool {
			stat, err := os.ReadFile("/proc/" + pid + "/stat")
			return err != nil || strings.Contains(string(stat), ") Z")
		})
	}
}

func TestSearchGoesOnWithNewSeeds(t *testing.T) {
	r := testRunner(t, phase{name: "build", tier: "setup", slots: 1, steps: script(`mkdir "$TESTRUN_WORK/once"`)})
	r.time = waittest.Timeout
	r.search(t.Context(), []phase{
		{name: "odd", slots: 1, needs: []string{"build"}, steps: script("exit $((KVORUM_TEST_SEED % 2))")},
		{name: "long", slots: 1, takes: time.Hour, steps: script("false")},
	})
	summary, _ := summaryOf(t, r)
	check(t, summary, []string{"-seed 7 odd", "-seed 9 odd", "-seed 11 odd", "NOT REACHED long\n"}, []string{"-seed 8", "-seed 13", "FAILED build"})
}

func TestQueueKeepsToItsSlots(t *testing.T) {
	q := queue{slots: 4, waiting: []phase{
		{name: "build", slots: 3}, {name: "suite", slots: 1, needs: []string{"build"}}, {name: "large", slots: alone},
		{name: "small", slots: 1}, {name: "vet"}, {name: "lint"},
	}}
	for _, c := range []struct{ ends, starts string }{{"", "build small vet"}, {"small", ""}, {"build", "suite"}, {"vet", "lint"}, {"suite", "large"}} {
		q.end(c.ends)
		var started []string
		for p, ok := q.start(); ok; p, ok = q.start() {
			started = append(started, p.name)
		}
		if got := strings.Join(started, " "); got != c.starts {
			t.Errorf("after %q, %q start, want %q", c.ends, got, c.starts)
		}
	}
	q = queue{slots: 4, inOrder: true, running: []phase{{slots: 2}}, waiting: []phase{{name: "large", slots: 3}, {name: "small", slots: 1}}}
	if p, ok := q.start(); ok {
		t.Errorf("%s starts out of order", p.name)
	}
}
