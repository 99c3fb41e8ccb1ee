package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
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
			want := regexp.MustCompile(`(?m)^\$ .*\n`).ReplaceAllString(block(t, l.name, "Run the example"), "")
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
		{"python", "The native protocol", python, runPython, "kvwatch.db.replica put b'10.0.0.9'"},
		{"python", "The KeyValue API", python, runPython, "replica b'10.0.0.9'"},
		{"javascript", "The package", typeScriptLibrary(), runNode, "/db/replica"},
		{"javascript", "The native protocol", typeScriptLibrary(), runNode, "kvwatch.db.replica put 10.0.0.9"},
	} {
		t.Run(c.page+"/"+c.heading, func(t *testing.T) {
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

// goFollower is the program around the Go code that follows a key.
const goFollower = `package main
import ("cmp"; "fmt"; "strconv"; "time"; "github.com/nats-io/nats.go")
func main() {
CODE}`

// TestFollowAKey runs the recipe for a stock client, which prints each state of /db/primary.
func TestFollowAKey(t *testing.T) {
	t.Parallel()
	t.Run("go", func(t *testing.T) {
		followAKey(t, "go", func(code string) *exec.Cmd {
			program := filepath.Join(t.TempDir(), "follow")
			must.WriteFile(t, program+".go", []byte(strings.Replace(goFollower, "CODE", code, 1)))
			harness.Output(t, exec.Command("go", "build", "-o", program, program+".go"))
			return exec.Command(program)
		})
	})
	t.Run("python", func(t *testing.T) {
		pythonLibrary("python", "").require(t)
		followAKey(t, "python", runPython)
	})
	t.Run("javascript", func(t *testing.T) {
		typeScriptLibrary().require(t)
		followAKey(t, "javascript", runNode)
	})
}

func followAKey(t *testing.T, page string, run func(code string) *exec.Cmd) {
	t.Parallel()
	cluster := harness.Start(t, harness.Options{Nodes: 3, Fanouts: 1, OwnUsers: true})
	addresses := strings.NewReplacer(
		"nats://127.0.0.1:4222", cluster.URLs[0], "nats://127.0.0.1:4223", cluster.URLs[1], "nats://127.0.0.1:4224", cluster.URLs[2])
	program := harness.Background(t, run(addresses.Replace(block(t, page, "Follow a key"))))
	admin := cluster.Client()
	put := func(value string) { cluster.AwaitPut("a put", admin, "/db/primary", []byte(value)) }
	states := regexp.MustCompile(`(?m)^(\(absent\)|value .*)$`) // nats-py also logs its reconnects
	endsOn := func(want string) {
		t.Helper()
		waittest.Until(t, "the program to end on "+strings.TrimSpace(want), func() bool {
			printed := states.FindAllString(program.Log(), -1)
			return len(printed) > 0 && printed[len(printed)-1] == want
		})
	}

	endsOn("(absent)")
	put("value at the start")
	endsOn("value at the start")
	must.OK(t, must.Err(admin.Delete(t.Context(), "/db/primary")))
	endsOn("(absent)")

	// A rolling restart, which adds leaf ports.
	for i, address := range harness.FreePorts(t, len(cluster.Nodes)) {
		cluster.Nodes[i].Restart("--leaf-listen", address, "--leaf-max-payload-bytes", "64KiB")
		put("value after " + address)
		endsOn("value after " + address)
	}

	// Above the limit of leaf links, a notice replaces the event.
	large := "value that is large" + strings.Repeat(" ", 64<<10)
	put(large)
	endsOn(large)

	// Without a fan-out, only the get after the reconnect can bring this value.
	harness.KillAll(cluster.Fanouts)
	put("value without an event")
	harness.KillAll(cluster.Nodes)
	harness.StartAll(cluster.Nodes)
	endsOn("value without an event")
}
