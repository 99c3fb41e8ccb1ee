package filesync

import (
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

type tree = map[string]string

func open(t *testing.T, path string) *dir {
	t.Helper()
	d, err := openDir(path, keyfile.FileAttributes{})
	if err == nil {
		err = d.repair()
	}
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// update makes the directory match a tree.
func update(d *dir, want tree) error {
	var files []file
	for n := range d.journal.files {
		if _, found := want[string(n)]; !found {
			files = append(files, file{name: string(n), delete: true})
		}
	}
	for _, n := range slices.Sorted(maps.Keys(want)) {
		files = append(files, file{name: n, data: []byte(want[n])})
	}
	p, err := d.plan(files)
	if err == nil {
		err = d.commit(p)
	}
	if err == nil {
		err = d.install()
	}
	return err
}

func read(t *testing.T, path string) tree {
	t.Helper()
	entries, err := keyfile.ReadDir(path)
	if err != nil {
		t.Fatal(err)
	}
	got := tree{}
	for _, e := range entries {
		got[e.Key] = string(e.Value)
	}
	return got
}

// A process that dies before any step leaves the old tree, or the new one with a reload due.
// Afterwards sync still knows exactly which files and directories are its own.
func TestCrashAtEveryStep(t *testing.T) {
	before := tree{"same": "1", "changed": "1", "gone/deep/x": "1", "file": "1", "dir/a/b": "1", "\xff\n": "1"}
	after := tree{"same": "1", "changed": "2", "new/deep/x": "2", "file/now/dir": "2", "dir": "2"}
	crashed := errors.New("crashed")
	for steps := 0; ; steps++ {
		path := t.TempDir()
		d := open(t, path)
		if err := errors.Join(update(d, before), d.journal.append(record{ReloadDue: new(false)})); err != nil {
			t.Fatal(err)
		}
		left := steps
		d.beforeStep = func() error {
			left--
			if left < 0 {
				return crashed
			}
			return nil
		}
		err := update(d, after)
		if err != nil && !errors.Is(err, crashed) {
			t.Fatal(err)
		}
		d.journal.file.WriteString(`{"commit":{"seq`) // a torn record
		d.close()
		open(t, path).close() // and again, from a compacted journal
		d = open(t, path)
		want := after
		if steps == 0 {
			want = before
		}
		if got := read(t, path); !maps.Equal(got, want) || d.journal.reloadDue != (steps > 0) {
			t.Fatalf("after %d steps: %q, reload due: %v", steps, got, d.journal.reloadDue)
		}
		if err := update(d, nil); err != nil {
			t.Fatal(err)
		}
		d.close()
		if list, _ := os.ReadDir(path); len(list) != 1 {
			t.Fatalf("after %d steps, deleting everything leaves %v", steps, list)
		}
		if err == nil {
			if steps < 9 {
				t.Fatalf("only %d steps", steps)
			}
			return
		}
	}
}

func TestRandomTrees(t *testing.T) {
	r, path := rand.New(rand.NewPCG(5, 5)), t.TempDir()
	d := open(t, path)
	defer d.close()
	staged := tree{}
	for i := range 25 {
		want := tree{}
		for range r.IntN(6) {
			name := strings.Join([]string{"ab"[r.IntN(2):][:1], "ab"[r.IntN(2):][:1], "c"}[:1+r.IntN(3)], "/")
			maps.DeleteFunc(want, func(n, _ string) bool { return strings.HasPrefix(n+"/", name+"/") || strings.HasPrefix(name, n+"/") })
			want[name] = "xy"[r.IntN(3):]
		}
		var changes []file
		for n := range staged {
			if _, found := want[n]; !found {
				changes = append(changes, file{name: n, delete: true})
			}
		}
		for n, data := range want {
			changes = append(changes, file{name: n, data: []byte(data)})
		}
		if err := errors.Join(d.stage(changes, i == 0), update(d, want)); err != nil {
			t.Fatalf("from %q to %q: %v", staged, want, err)
		}
		staged = read(t, filepath.Join(path, stagedPath))
		if !maps.Equal(read(t, path), want) || !maps.Equal(staged, want) {
			t.Fatalf("want %q, got %q, staged %q", want, read(t, path), staged)
		}
	}
}

func TestForeignFilesStay(t *testing.T) {
	path := t.TempDir()
	d := open(t, path)
	defer d.close()
	if err := update(d, tree{"edited": "1", "dir/ours": "1"}); err != nil {
		t.Fatal(err)
	}
	d.root.WriteFile("edited", []byte("by hand"), 0o644)
	d.root.WriteFile("dir/theirs", []byte("by hand"), 0o644)
	d.root.Symlink("dir", "link")
	for name, why := range map[string]string{"dir": "it is a directory", "edited/x": "is a file", "link": "symbolic link", "link/x": "symbolic link"} {
		if err := update(d, tree{"a": "1", name: "2"}); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v", name, err)
		}
	}
	d.root.Remove("link")
	if _, err := d.root.Stat("a"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a refused update wrote a file: %v", err)
	}
	if err := update(d, nil); err != nil {
		t.Fatal(err)
	}
	if got := read(t, path); !maps.Equal(got, tree{"edited": "by hand", "dir/theirs": "by hand"}) {
		t.Errorf("%q", got)
	}
}

func FuzzJournal(f *testing.F) {
	f.Add([]byte(`{"format":1,"commit":{"sequence":1,"write":[{"name":"a\\xff","sum":"1"}],"mkdir":["d"]},"installed":true}` + "\n{"))
	f.Fuzz(func(t *testing.T, data []byte) {
		j := &journal{files: map[name]string{}, dirs: map[name]bool{}}
		if j.replay(data) != nil {
			return
		}
		for n := range j.files {
			var again name
			if text, _ := n.MarshalText(); again.UnmarshalText(text) != nil || again != n {
				t.Errorf("%q is read as %q", n, again)
			}
		}
	})
}
