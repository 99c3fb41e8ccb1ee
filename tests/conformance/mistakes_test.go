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

// mistake is a change of the Python package that a scenario must find.
type mistake struct {
	name, file, correct, wrong string
	scenario, verdict          string
	// silent: the mistake is never to react, so the scenario need not wait long for that.
	silent bool
}

var mistakes = []mistake{
	{
		name: "a new id for each attempt", file: "_session.py",
		correct:  `call.unanswered[inbox] = now()`,
		wrong:    `call.unanswered[inbox] = now(); headers["Nats-Msg-Id"] = inbox`,
		scenario: "lost reply", verdict: "one put",
	},
	{
		name: "an unknown outcome counts as a refusal", file: "_session.py",
		correct: `write and call.in_doubt`, wrong: `write and call.unknown`,
		scenario: "unknown write", verdict: "says that it was not",
	},
	{
		name: "lossy keys", file: "_encoding.py",
		correct: `key.decode(errors="surrogateescape")`, wrong: `key.decode(errors="replace")`,
		scenario: "keys", verdict: "returns",
	},
	{
		name: "torn revisions", file: "_follow.py",
		correct: `else through[0] - 1`, wrong: `else through[0]`,
		scenario: "large revision", verdict: "is torn",
	},
	{
		name: "the store's UID is ignored", file: "_session.py",
		correct: `return uid == self.uid`, wrong: `return True`,
		scenario: "new store", verdict: `want "compacted"`,
	},
	{
		name: "writes without a fence", file: "_hold.py",
		correct: `{"if": fence + txn["if"]`, wrong: `{"if": txn["if"]`,
		scenario: "unaware holder", verdict: "the write of a holder without a key",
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

func TestPlantedMistakes(t *testing.T) {
	t.Parallel()
	l := pythonLibrary("python", "blocking.py")
	l.require(t)
	installed := strings.TrimSpace(harness.Output(t, exec.Command(l.argv[0], "-c", "import kvorum; print(kvorum.__path__[0])")))
	for _, m := range mistakes {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			must.OK(t, os.CopyFS(filepath.Join(dir, "kvorum"), os.DirFS(installed)))
			file := filepath.Join(dir, "kvorum", m.file)
			source := string(must.ReadFile(t, file))
			if strings.Count(source, m.correct) != 1 {
				t.Fatalf("%s does not have %q exactly once", m.file, m.correct)
			}
			must.WriteFile(t, file, strings.Replace(source, m.correct, m.wrong, 1))
			mistaken := l
			mistaken.env = []string{"PYTHONPATH=" + dir}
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
