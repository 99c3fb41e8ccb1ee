package filesync

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/tools/kvorum/internal/hook"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func shell(line string) hook.Command {
	return hook.Command{Name: "hook", Line: line, Timeout: time.Hour}
}

func TestIdenticalFileIsAdopted(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	must(t, d.root.WriteFile("equal", []byte("1"), 0o644), d.root.WriteFile("edited", []byte("1"), 0o644))
	must(t, update(d, tree{"equal": "1", "edited": "1"}), d.root.WriteFile("edited", []byte("2"), 0o644))
	if d.journal.reloadDue {
		t.Error("a reload is due although no file has changed")
	}
	d.close()
	d = open(t, path)
	defer d.close()
	must(t, update(d, nil))
	if got := read(t, path); !maps.Equal(got, tree{"edited": "2"}) {
		t.Errorf("%q", got)
	}
}

// The records are as 0.3.0 writes them when it is killed between two renames.
func TestJournalOfEarlierRelease(t *testing.T) {
	path := t.TempDir()
	journal := `{"format":1,"commit":{"sequence":1,"write":[{"name":"gone","sum":"` + sumOf([]byte("1")) + `"}]},"installed":true}
{"reload_due":false}
{"commit":{"sequence":2,"write":[{"name":"a","sum":"` + sumOf([]byte("2")) + `"},{"name":"d/b"}],"delete":[{"name":"gone","sum":"` + sumOf([]byte("1")) + `"}],"mkdir":["d"]}}
`
	must(t, os.MkdirAll(filepath.Join(path, tempPath), 0o700))
	for name, data := range (tree{journalPath: journal, "a": "2", tempPath + "/2.1": "3"}) {
		must(t, os.WriteFile(filepath.Join(path, name), []byte(data), 0o600))
	}
	d := open(t, path)
	defer d.close()
	if got := read(t, path); !maps.Equal(got, tree{"a": "2", "d/b": "3"}) || !d.journal.reloadDue {
		t.Errorf("%q, reload due: %v", got, d.journal.reloadDue)
	}
}

func TestCheckSeesTheNextDirectory(t *testing.T) {
	path, listing := t.TempDir(), filepath.Join(t.TempDir(), "listing")
	d := open(t, path)
	defer d.close()
	must(t, update(d, tree{"main": "old", "sub/ours": "old", "mixed/gone": "old", "only/gone": "old", "file": "old"}), d.root.Mkdir("foreign", 0o755))
	for _, name := range []string{"types", "sub/theirs", "mixed/theirs", "foreign/x"} {
		must(t, d.root.WriteFile(name, []byte("theirs"), 0o644))
	}
	must(t, d.root.Symlink("../main", "sub/link"))
	next := tree{"main": "new", "sub/ours": "new", "file/now": "new"}
	files := []file{{name: "mixed/gone", delete: true}, {name: "only/gone", delete: true}, {name: "file", delete: true}}
	for name, data := range next {
		files = append(files, file{name: name, data: []byte(data)})
	}
	p, err := d.plan(files)
	must(t, err, d.stage(files, true))
	must(t, d.check(t.Context(), shell(`cd "$KVORUM_DIR" && test ! -e only && find -L . -type f -exec grep -H . {} + | LC_ALL=C sort >'`+listing+`'`), p))
	got, _ := os.ReadFile(listing)
	const want = "./file/now:new ./foreign/x:theirs ./main:new ./mixed/theirs:theirs ./sub/link:new ./sub/ours:new ./sub/theirs:theirs ./types:theirs "
	if strings.ReplaceAll(string(got), "\n", " ") != want {
		t.Errorf("the check saw:\n%s", got)
	}
	if staged := read(t, filepath.Join(path, stagedPath)); !maps.Equal(staged, next) || read(t, path)["foreign/x"] != "theirs" {
		t.Errorf("staged after the check: %q", staged)
	}
}

func TestSingle(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	t.Chdir(other)
	path := filepath.Join(dir, "a.conf")
	start := func(reload string) *Single {
		return &Single{Path: path, Reload: shell(reload), Check: func(staged string) (hook.Command, error) {
			return shell(`test "$(dirname '` + staged + `')" = '` + dir + `' && ! grep bad '` + staged + `'`), nil
		}}
	}
	must(t, os.WriteFile("target", []byte("0"), 0o640), os.Chmod("target", 0o640), os.Symlink(filepath.Join(other, "target"), path))
	must(t, os.WriteFile(filepath.Join(dir, start("").sibling("new")), nil, 0o600))
	for i, step := range []struct {
		data, reload, content, reloads string
		fails                          bool
	}{
		{"1", "printf r >>reloads", "1", "r", false},
		{"1", "printf r >>reloads", "1", "r", false},
		{"bad", "printf r >>reloads", "1", "r", true},
		{"2", "false", "2", "r", true},
		{"2", "printf r >>reloads", "2", "rr", false}, // the reload is still due
	} {
		s := start(step.reload)
		unlock, err := s.Lock(t.Context(), func() { t.Error("the file is locked") })
		must(t, err)
		if _, err = s.Write(t.Context(), []byte(step.data)); err == nil {
			err = s.ReloadIfDue(t.Context())
		}
		unlock()
		content, _ := os.ReadFile(path)
		if reloads := read(t, other)["reloads"]; (err != nil) != step.fails || string(content) != step.content || reloads != step.reloads {
			t.Fatalf("step %d: %q, reloads %q, %v", i, content, reloads, err)
		}
	}
	entries, _ := os.ReadDir(dir)
	if info, _ := os.Lstat(path); len(entries) != 1 || info.Mode() != 0o640 || read(t, other)["target"] != "0" {
		t.Errorf("%v with mode %v; the link's target has %q", entries, info.Mode(), read(t, other)["target"])
	}
}
