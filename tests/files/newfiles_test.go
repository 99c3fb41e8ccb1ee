package files

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestNewFilesArePrivate(t *testing.T) {
	f := single(t)
	f.put(tree{"/s/db/password": "secret"})
	f.write(tree{"t": `{{get "db/password"}}`})
	uid := os.Getuid()
	if uid == 0 {
		uid = 1234
	}
	for _, c := range []struct {
		line      string
		file, dir fs.FileMode
		uid       int
	}{
		{"dump /s/ new/out", 0o600, 0o700, os.Getuid()},
		{"dump /s/ new/out --mode 644", 0o644, 0o755, os.Getuid()},
		{"dump /s/ new/other/../out/", 0o600, 0o700, os.Getuid()},
		{"sync --once /s/ new/out", 0o600, 0o700, os.Getuid()},
		{"sync --once /s/ new/out --template t:db/password", 0o600, 0o700, os.Getuid()},
		{fmt.Sprint("sync --once /s/ new/out --mode 640 --owner ", uid), 0o640, 0o750, uid},
	} {
		if out, err := f.command("sh", "-c", "rm -rf new; umask 022; kvorum "+c.line).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", c.line, err, out)
		}
		for name, want := range map[string]fs.FileMode{"new/out": c.dir, "new/out/db": c.dir, "new/out/db/password": c.file} {
			info, err := os.Stat(f.path(name))
			f.must(err)
			if owner := int(info.Sys().(*syscall.Stat_t).Uid); info.Mode().Perm() != want || owner != c.uid {
				t.Errorf("%s: %s has the mode %v and the owner %d", c.line, name, info.Mode(), owner)
			}
		}
		// The directories of other programs may have the same parent.
		if out, err := f.command("find", "new", "-prune", "-perm", "755", "-user", fmt.Sprint(os.Getuid())).Output(); len(out) == 0 {
			t.Errorf("%s: the parent is not open to all: %v", c.line, err)
		}
	}
}

func TestModeOfNewDirectoriesIgnoresTheUmask(t *testing.T) {
	f := single(t)
	f.put(tree{"/s/db/host": "a"})
	out, err := f.command("sh", "-c", "umask 077; kvorum dump /s/ out --mode 644; find out -type d -perm 755").CombinedOutput()
	if err != nil || string(out) != "out\nout/db\n" {
		t.Errorf("the directories with mode 755: %q, %v", out, err)
	}
}

// A limit on the size of files fails a write halfway, as a full disk does.
func TestFailedSyncLeavesNoData(t *testing.T) {
	f := single(t)
	f.put(tree{"/s/a": strings.Repeat("a", 2000), "/s/b": strings.Repeat("b", 100_000)})
	for _, flags := range []string{"", "--check true"} {
		out, err := f.command("sh", "-c", "ulimit -f 32; kvorum sync --once /s/ out "+flags).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "file too large") {
			t.Fatalf("%q: %v: %s", flags, err, out)
		}
		if left, err := f.command("find", "out", "-type", "f", "-size", "+2").Output(); err != nil || len(left) > 0 {
			t.Errorf("%q: %v: it leaves %s", flags, err, left)
		}
	}
}
