package keydir

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

func TestExplicitModeOpensTheWayToTheFiles(t *testing.T) {
	for foreign, want := range map[string]fs.FileMode{StateName: 0o755, "private": 0o700} {
		dir, entries := filepath.Join(t.TempDir(), "conf"), []keyfile.Entry{{Key: "db/main/host"}}
		mode := func(name string) fs.FileMode { return must.In(t).Get(os.Stat(filepath.Join(dir, name))).Mode().Perm() }
		must.OK(t, Write(dir, "/app/", entries, Attributes{}))
		must.OK(t, os.Mkdir(filepath.Join(dir, foreign), 0o700))
		must.Equal(t, mode("db"), 0o700)
		must.OK(t, Write(dir, "/app/", entries, Attributes{Mode: new(fs.FileMode(0o644))}))
		must.Equal(t, [4]fs.FileMode{mode("."), mode("db"), mode("db/main"), mode(foreign)}, [4]fs.FileMode{want, 0o755, 0o755, 0o700})
	}
}
