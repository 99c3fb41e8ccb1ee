package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// sample is a module with every kind of result.
var sample = map[string]string{
	"go.mod": "module " + strings.TrimSuffix(module, "/") + "\n\ngo 1.27\n",
	"mixed/mixed_test.go": `package mixed
import "testing"
func TestPass(t *testing.T) { t.Log("quiet") }
func TestSkip(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Skip("needs a tool") }) }
func TestLong(t *testing.T) { if testing.Short() { t.Skip("long") } }
func TestFailsOnce(t *testing.T) { if testing.Short() { t.Error("wrong value") } }
`,
	"exits/exits_test.go": `package exits
import ("os"; "testing")
func TestExit(t *testing.T) { t.Log("last words"); os.Exit(3) }
`,
	"quits/quits_test.go": `package quits
import ("syscall"; "testing")
func TestQuits(t *testing.T) { t.Error("wrong value"); syscall.Exit(0) }
`,
	"once/once_test.go": `package once
import ("os"; "testing")
func first() bool { return os.Mkdir(os.Getenv("ONCE"), 0o700) == nil }
func setUp(t *testing.T) { if first() { t.Error("SET-UP FAILED") } }
func TestBusy(t *testing.T) { t.Run("sub", setUp) }
func TestAlways(t *testing.T) { t.Error("SET-UP FAILED") }
func TestCheck(t *testing.T) { if first() { t.Error("stale") } }
func TestSilent(t *testing.T) { if first() { t.Fail() } }
func TestParent(t *testing.T) { if !t.Run("sub", setUp) { t.Error("stale") } }
func TestSibling(t *testing.T) { if !t.Run("sub", setUp) { t.Run("other", func(t *testing.T) { t.Error("stale") }) } }
func TestExits(t *testing.T) { if setUp(t); t.Failed() { os.Exit(1) } }
func TestThenSkips(t *testing.T) { setUp(t); t.Skip() }
func TestThenFails(t *testing.T) { if setUp(t); !t.Failed() { t.Error("stale") } }
func TestPanic(t *testing.T) { if setUp(t); t.Failed() { t.Log("its log:\npanic: bug") } }
`,
	"logs/logs_test.go": `package logs
import ("os"; "testing"; "time")
func log(t *testing.T) { os.WriteFile(t.ArtifactDir()+"/node.log", []byte(t.Name()+" "+os.Getenv("KVORUM_TEST_SEED")), 0o600) }
func TestGood(t *testing.T) { log(t) }
func TestParent(t *testing.T) { t.Run("sub", log); t.Error("wrong sum") }
func TestBad(t *testing.T) { log(t); t.Error("lost write") }
func TestHangs(t *testing.T) { os.WriteFile(os.Getenv("HANGS"), []byte(t.TempDir()), 0o600); time.Sleep(10 * time.Minute) }
`,
	"broken/broken_test.go": "package broken\nvar _ = missing\n",
}

// enterSample changes to a copy of the sample module.
func enterSample(t *testing.T) {
	dir := t.TempDir()
	for name, text := range sample {
		path := filepath.Join(dir, name)
		must.OK(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must.WriteFile(t, path, text)
	}
	t.Chdir(dir)
	t.Setenv("GOWORK", "off")
}

func TestRerun(t *testing.T) {
	enterSample(t)
	for _, c := range []struct {
		test   string
		passes bool
	}{
		{"TestBusy", true}, {"TestAlways", false}, {"TestCheck", false}, {"TestSilent", false},
		{"TestParent", false}, {"TestSibling", false}, {"TestPanic", false},
		{"TestExits", false}, {"TestThenSkips", false}, {"TestThenFails", false},
	} {
		t.Setenv("ONCE", filepath.Join(t.TempDir(), "failed"))
		got, err := runPhases(t, t.Context(), phase{name: "p", slots: 1, steps: []step{{dirs: []string{"once"}, run: c.test}}})
		if (err == nil) != c.passes || strings.Contains(got, "FAILED once") == c.passes || strings.Contains(got, "FLAKY once TestBusy/sub\n    once_test.go:4: SET-UP FAILED") != c.passes {
			t.Errorf("%+v: %v\n%s", c, err, got)
		}
		if c.test == "TestThenFails" {
			check(t, got, []string{"stale"}, nil)
		}
	}
}

func TestReportOfRealRuns(t *testing.T) {
	enterSample(t)
	var results []event
	var log, summary bytes.Buffer
	for _, args := range []string{"-short ./mixed ./exits ./broken", "./mixed"} {
		cmd := exec.Command("go", strings.Fields("test -json -vet=off "+args)...)
		events, _ := cmd.Output() // the first run fails
		results = append(results, must.In(t).Get(record(bytes.NewReader(events), &log))...)
	}
	summarize(results, &summary)
	check(t, log.String(), []string{"wrong value", "last words", "undefined: missing", "ok  \t" + module + "mixed"}, []string{"quiet", "=== RUN"})
	check(t, summary.String(), []string{
		"SKIPPED mixed TestSkip/sub: mixed_test.go:4: needs a tool\n",
		"FAILED mixed TestFailsOnce\n    mixed_test.go:6: wrong value\n",
		"FAILED exits TestExit\n    exits_test.go:3: last words\n",
		"FAILED broken\n",
		"\n3 passed, 5 failed, 1 skipped\n",
	}, []string{"TestLong", "TestPass"})

	if _, err := runPhases(t, t.Context(), phase{name: "p", slots: 1, steps: []step{{dirs: []string{"no-such-package"}}}}); err == nil {
		t.Error("go test failed, and run returned no error")
	}
}

func TestSlowTestsAreListed(t *testing.T) {
	events := `{"Action":"pass","Package":"p","Test":"TestSlow/part","Elapsed":40}
		{"Action":"pass","Package":"p","Test":"TestSlow","Elapsed":41.2}
		{"Action":"pass","Package":"p","Test":"TestQuick","Elapsed":29}`
	var summary bytes.Buffer
	summarize(must.In(t).Get(record(strings.NewReader(events+"\n"), &summary)), &summary)
	if want := "SLOW p TestSlow: 41 s\n3 passed, 0 failed, 0 skipped\n"; summary.String() != want {
		t.Errorf("the summary is %q, want %q", &summary, want)
	}
}
