package badgerstore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
)

func TestPathIsNoPattern(t *testing.T) {
	for _, name := range []string{"node[1]", "node["} {
		cfg := config(filepath.Join(t.TempDir(), name), nil)
		for range 2 {
			ok(t, open(t, cfg).Close())
		}
	}
}

// A link to a disk that is not mounted yet must not start a rebuild.
func TestUnreachableIsNotCorrupt(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	ok(t, open(t, cfg).Close())
	state := filepath.Base(open(t, config(t.TempDir(), nil)).stateDir(1))
	for _, name := range []string{"log", state, "IDENTITY", filepath.Join(state, "MANIFEST")} {
		path, disk := filepath.Join(cfg.Dir, name), filepath.Join(t.TempDir(), "disk")
		ok(t, os.Rename(path, disk+".unmounted"))
		ok(t, os.Symlink(disk, path))
		if _, err := Open(cfg); err == nil || errors.Is(err, store.ErrCorrupt) {
			t.Fatalf("without %s: %v", name, err)
		}
		ok(t, os.Rename(disk+".unmounted", disk))
		ok(t, open(t, cfg).Close())
	}
}
