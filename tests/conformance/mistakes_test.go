package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tests/harness"
)

// mistake is a change of an installed package that a scenario must find. Each costs a node,
// so the mistakes are divided between the packages.
type mistake struct {
	name, file, correct, wrong string
	scenario, verdict          string
	// silent: the mistake is never to react, so the scenario need not wait long for that.
	silent bool
}

var pythonMistakes = []mistake{
	{
		name: "a new id for each attempt", file: "_sender.py",
		correct:  `call.unanswered[inbox] = moment`,
		wrong:    `call.unanswered[inbox] = moment; headers["Nats-Msg-Id"] = inbox`,
		scenario: "lost reply", verdict: "one put",
	},
	{
		name: "an unknown outcome counts as a refusal", file: "_sender.py",
		correct: `write and call.in_doubt`, wrong: `write and call.unknown < math.inf`,
		scenario: "unknown write", verdict: "says that it was not",
	},
	{
		name: "the store's UID is ignored", file: "_session.py",
		correct: `return uid == self.uid`, wrong: `return True`,
		scenario: "new store", verdict: `want "compacted"`,
	},
	{
		name: "a deleted key goes unnoticed", file: "_hold.py",
		correct: `self.end("its key was deleted, or its lease has ended")`, wrong: `await asyncio.Event().wait()`,
		scenario: "deleted key", verdict: noReply, silent: true,
	},
	{
		name: "a lease is trusted for too long", file: "_hold.py",
		correct: `TRUSTED_FRACTION = 0.95`, wrong: `TRUSTED_FRACTION = 1000`,
		scenario: "paused holder", verdict: noReply, silent: true,
	},
}

// typeScriptMistakes are changes of the compiler's output.
var typeScriptMistakes = []mistake{
	{
		name: "lossy keys", file: "encoding.js",
		correct: `String.fromCharCode(0xdc00 + c.charCodeAt(0))`, wrong: `"\ufffd"`,
		scenario: "keys", verdict: "returns",
	},
	{
		name: "torn revisions", file: "follow.js",
		correct: `: through[0] - 1`, wrong: `: through[0]`,
		scenario: "large revision", verdict: "is torn",
	},
	{
		name: "writes without a fence", file: "hold.js",
		correct: `if: [fence, ...txn.if]`, wrong: `if: txn.if`,
		scenario: "unaware holder", verdict: "the write of a holder without a key",
	},
}

func TestPlantedMistakes(t *testing.T) {
	t.Parallel()
	t.Run("python", func(t *testing.T) {
		l := pythonLibrary("python", "blocking.py")
		l.require(t)
		t.Parallel()
		installed := strings.TrimSpace(harness.Output(t, exec.Command(l.argv[0], "-c", "import kvorum; print(kvorum.__path__[0])")))
		plant(t, l, pythonMistakes, func(t *testing.T, dir string) (string, string) {
			sources := filepath.Join(dir, "kvorum")
			must.OK(t, os.CopyFS(sources, os.DirFS(installed)))
			return sources, "PYTHONPATH=" + dir
		})
	})
	t.Run("typescript", func(t *testing.T) {
		l := typeScriptLibrary()
		l.require(t)
		t.Parallel()
		installed := filepath.Join(os.Getenv("KVORUM_TEST_NPM_PROJECT"), "node_modules")
		plant(t, l, typeScriptMistakes, func(t *testing.T, dir string) (string, string) {
			modules := filepath.Join(dir, "node_modules")
			must.OK(t, os.CopyFS(filepath.Join(modules, "kvorum"), os.DirFS(filepath.Join(installed, "kvorum"))))
			must.OK(t, os.Symlink(filepath.Join(installed, "@nats-io"), filepath.Join(modules, "@nats-io")))
			return filepath.Join(modules, "kvorum", "dist"), "KVORUM_TEST_NPM_PROJECT=" + dir
		})
	})
}

// plant runs the scenario of each mistake with a changed copy of a package. copyTo makes the copy below a
// directory. It returns the directory of the copy's code, and the variable that has the driver use it.
func plant(t *testing.T, l library, mistakes []mistake, copyTo func(t *testing.T, dir string) (code, variable string)) {
	for _, m := range mistakes {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			code, variable := copyTo(t, t.TempDir())
			file := filepath.Join(code, m.file)
			source := string(must.ReadFile(t, file))
			if strings.Count(source, m.correct) != 1 {
				t.Fatalf("%s does not have %q exactly once", m.file, m.correct)
			}
			must.WriteFile(t, file, strings.Replace(source, m.correct, m.wrong, 1))
			mistaken := l
			mistaken.env = []string{variable}
			s := newScene(t, mistaken)
			if m.silent {
				s.patience = 2 * time.Second
			}
			if err := scenarios[m.scenario](s); err == nil || !strings.Contains(err.Error(), m.verdict) {
				t.Errorf("the verdict of %q is %v, want %q", m.scenario, err, m.verdict)
			}
		})
	}
}
