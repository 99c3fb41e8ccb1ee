package main

import (
	"cmp"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func repositoryPhases(t *testing.T) (inventory, []phase) {
	t.Chdir("../..")
	tests := must.In(t).Get(findTests("."))
	if len(tests) < 2000 {
		t.Fatalf("only %d tests were found", len(tests))
	}
	return tests, allPhases(tests, change{})
}

// runs reports whether the step's packages and patterns select a test.
func (s step) runs(t test) bool {
	return slices.Contains(s.dirs, t.dir) && regexp.MustCompile(s.run).MatchString(t.name) &&
		(s.skip == "" || !regexp.MustCompile(s.skip).MatchString(t.name))
}

// A test in a new module, or behind a new build tag, needs a phase.
func TestEveryTestHasAPhase(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux: other systems do not build all tests")
	}
	left, phases := repositoryPhases(t)
	for _, p := range phases {
		for _, s := range p.steps {
			left = slices.DeleteFunc(left, func(test test) bool {
				built := s.script != "" || test.module == cmp.Or(s.module, ".") && (test.tag == "" || test.tag == s.tag)
				whole := !test.shortened && !test.seeds || !strings.Contains(s.flags, "-short")
				return p.tier != "race" && built && whole && s.runs(test)
			})
		}
	}
	for _, test := range left {
		t.Errorf("no phase runs %+v at full length", test)
	}
}

func TestPhasesAreConsistent(t *testing.T) {
	tests, phases := repositoryPhases(t)
	for _, p := range phases {
		if same := must.In(t).Get(selectPhases(phases, []string{p.name})); len(same) != 1 {
			t.Errorf("the name %s selects %d phases", p.name, len(same))
		}
		if needed, err := selectPhases(phases, p.needs); err != nil || slices.ContainsFunc(needed, func(p phase) bool { return p.tier != "setup" || p.needs != nil }) {
			t.Errorf("%s needs %v, which must be set-ups without needs: %v", p.name, p.needs, err)
		}
		text := p.requires.condition
		for _, s := range p.steps {
			text += "\n" + s.env + "\n" + s.script
			run := regexp.MustCompile(s.run)
			for _, dir := range s.dirs {
				if !slices.ContainsFunc(tests.in(dir), func(test test) bool { return run.MatchString(test.name) }) {
					t.Errorf("%s selects no test in %s", p.name, dir)
				}
			}
			if s.module != "" && !strings.Contains(string(must.ReadFile(t, s.module+"/go.mod")), "module "+module+s.module+"\n") {
				t.Errorf("the module in %s is not named after its directory", s.module)
			}
		}
		if out, err := exec.Command("sh", "-nc", text).CombinedOutput(); err != nil {
			t.Errorf("the scripts of %s: %s", p.name, out)
		}
	}
}

func TestOldReleasesAreLeftToStress(t *testing.T) {
	tests, phases := repositoryPhases(t)
	old := tests.where(func(t test) bool { return t.oldRelease })
	if len(old) == 0 || len(old) == len(tests.in(old.dirs()...)) {
		t.Fatalf("%d tests need an old release", len(old))
	}
	for _, test := range old {
		running := filter(phases, func(p phase) bool {
			return slices.ContainsFunc(p.steps, func(s step) bool { return s.runs(test) })
		})
		if len(running) != 1 || running[0].name != "releases" {
			t.Errorf("%d phases run %s, want only releases", len(running), test.name)
		}
	}
}

func TestLongTestsExist(t *testing.T) {
	tests, _ := repositoryPhases(t)
	for dir, names := range longTests {
		must.DeepEqual(t, tests.in(dir).where(test.long).distinct(func(t test) string { return t.name }), names)
	}
}

func TestToolPhasesFollowTheirInputs(t *testing.T) {
	t.Chdir(t.TempDir()) // outside a clone, no file differs from the base
	for base, want := range map[string]string{"": "integration", "HEAD": "stress"} {
		selected := must.In(t).Get(selectPhases(allPhases(nil, change{base: base}), []string{"release-tools"}))
		must.Equal(t, len(selected), 1)
		must.Equal(t, selected[0].tier, want)
	}
}

func TestMovedTestIsNotNew(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	t.Chdir(t.TempDir())
	for _, variable := range os.Environ() { // a hook of git names the real repository in them
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "GIT_") || name == "KVORUM_TEST_SINCE" {
			t.Setenv(name, "")
			os.Unsetenv(name)
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	out, err := exec.Command("sh", "-euc", `
		add() { mkdir -p $1; [ -e $1/a_test.go ] || echo "package p" >$1/a_test.go; echo "func $2() {}" >>$1/a_test.go; }
		commit() { git add -A; GIT_COMMITTER_DATE=2020-01-01T$1:00:00Z git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a; }
		git init -q
		add old TestMoves; add same TestCommon; add grown TestOld; commit 01
		mv old moved; add grown TestNew; add grown TestCommon
		for i in 1 2 3 4 5 6 7 8 9 10 11 12; do commit 09; done
		add added TestUntracked; add added TestMain`).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	tests := must.In(t).Get(findTests("."))
	c := findChange(tests)
	got := c.newTests.distinct(func(t test) string { return t.dir + " " + t.name })
	if want := []string{"added TestUntracked", "grown TestCommon", "grown TestNew"}; !slices.Equal(got, want) {
		t.Errorf("the new tests are %q, want %q", got, want)
	}
	if got := c.mostChanged(tests.dirs()); !slices.Equal(got, []string{"grown", "added"}) {
		t.Errorf("the changed packages are %q", got)
	}
	if !c.touches([]string{"grown"}) || c.touches([]string{"same"}) || c.touches(nil) {
		t.Error("only the inputs in grown have changed")
	}
	t.Setenv("KVORUM_TEST_SINCE", "HEAD")
	if got := findChange(tests).newTests.pattern(); got != "^(TestUntracked)$" {
		t.Errorf("the new tests since HEAD are %s", got)
	}

	t.Setenv("KVORUM_TEST_SINCE", "")
	git("update-ref", "refs/remotes/origin/HEAD", "HEAD")
	must.Equal(t, findBase(), c.base)
	git("update-ref", "refs/remotes/origin/HEAD", "HEAD~2")
	must.Equal(t, findBase(), git("rev-parse", "HEAD~2"))
}
