package keyfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestExplicitModeOpensTheWayToTheFiles(t *testing.T) {
	for foreign, want := range map[string]fs.FileMode{DirStateName: 0o755, "private": 0o700} {
		dir, entries := filepath.Join(t.TempDir(), "conf"), []Entry{{Key: "db/main/host"}}
		mode := func(name string) fs.FileMode { return must.In(t).Get(os.Stat(filepath.Join(dir, name))).Mode().Perm() }
		must.OK(t, WriteDir(dir, "/app/", entries, FileAttributes{}))
		must.OK(t, os.Mkdir(filepath.Join(dir, foreign), 0o700))
		must.Equal(t, mode("db"), 0o700)
		must.OK(t, WriteDir(dir, "/app/", entries, FileAttributes{Mode: new(fs.FileMode(0o644))}))
		must.Equal(t, [4]fs.FileMode{mode("."), mode("db"), mode("db/main"), mode(foreign)}, [4]fs.FileMode{want, 0o755, 0o755, 0o700})
	}
}
