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
	tests := must.Get(findTests("."))
	if len(tests) < 2000 {
		t.Fatalf("only %d tests were found", len(tests))
	}
	return tests, allPhases(tests, change{})
}

// A test in a new module, or behind a new build tag, needs a phase.
func TestEveryTestHasAPhase(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux: other systems do not build all tests")
	}
	left, phases := repositoryPhases(t)
	for _, p := range phases {
		for _, s := range p.steps {
			run := regexp.MustCompile(s.run)
			left = slices.DeleteFunc(left, func(test test) bool {
				built := s.script != "" || test.module == cmp.Or(s.module, ".") && (test.tag == "" || test.tag == s.tag)
				whole := !test.shortened && !test.seeds || !strings.Contains(s.flags, "-short")
				return p.tier != "race" && built && whole && slices.Contains(s.dirs, test.dir) && run.MatchString(test.name)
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
		if same := must.Get(selectPhases(phases, []string{p.name})); len(same) != 1 {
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
	tests := must.Get(findTests("."))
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
}
