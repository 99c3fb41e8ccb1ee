package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/tests/harness"
)

// block returns the first code block below a heading of a page in docs/use/recipes.
func block(t *testing.T, page, heading string) string {
	t.Helper()
	text := must.ReadFile(t, filepath.Join("..", "..", "docs", "use", "recipes", page+".md"))
	found := regexp.MustCompile("(?s)\n## " + heading + "\n.*?\n```\\w+\n(.*?\n)```").FindSubmatch(text)
	if found == nil {
		t.Fatalf("%s.md has no code below %q", page, heading)
	}
	return string(found[1])
}

// TestExamplePrograms compares the output of each example's main program with that on its page.
func TestExamplePrograms(t *testing.T) {
	t.Parallel()
	for _, l := range exampleLibraries() {
		t.Run(l.name, func(t *testing.T) {
			l.require(t)
			t.Parallel()
			want := regexp.MustCompile(`(?m)^\$ .*\n`).ReplaceAllString(block(t, "../../../examples/"+l.name+"/README", "Run the example"), "")
			s := newScene(t, l)
			cmd := exec.CommandContext(s.ctx, l.example.main[0], l.example.main[1:]...)
			cmd.Args = append(cmd.Args, s.cluster.URLs[0])
			cmd.Stderr = t.Output() // A busy machine causes warnings.
			got, err := cmd.Output()
			if err != nil || string(got) != want {
				t.Errorf("the program prints\n%swant\n%s(%v)", got, want, err)
			}
		})
	}
}

func runPython(code string) *exec.Cmd {
	return exec.Command(pythonLibrary("python", "").argv[0], "-B", "-u", "-c", code)
}

func runNode(code string) *exec.Cmd {
	cmd := exec.Command("node", "--input-type=module", "--eval", code)
	cmd.Dir = os.Getenv("KVORUM_TEST_NPM_PROJECT")
	return cmd
}

// TestPages runs the code on the pages about the packages. Each piece writes a key, and prints the changes below /db/.
func TestPages(t *testing.T) {
	t.Parallel()
	python := pythonLibrary("python", "")
	for _, c := range []struct {
		page, heading string
		library       library
		run           func(code string) *exec.Cmd
		want          string
	}{
		{"python", "The package", python, runPython, "/db/replica"},
		{"../../../README", "Clients", python, runPython, "kvwatch.db.replica put b'10.0.0.9'"},
		{"python", "The KeyValue API", python, runPython, "replica b'10.0.0.9'"},
		{"javascript", "The package", typeScriptLibrary(), runNode, "/db/replica"},
	} {
		t.Run(filepath.Base(c.page)+"/"+c.heading, func(t *testing.T) {
			c.library.require(t)
			t.Parallel()
			cluster := harness.Start(t, harness.Options{Nodes: 1, Fanouts: 1, NatsKV: true, OwnUsers: true})
			code := regexp.MustCompile(`nats://127\.0\.0\.1:\d+`).ReplaceAllString(block(t, c.page, c.heading), cluster.URLs[0])
			program := harness.Background(t, c.run(code))
			admin := cluster.Client()
			waittest.Until(t, "the program's write", func() bool { return must.Err(admin.Get(t.Context(), "/db/primary")) == nil })
			must.OK(t, must.Err(admin.Put(t.Context(), "/db/replica", []byte("10.0.0.9"))))
			program.AwaitLog(c.want)
		})
	}
}
