package badgerstore

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
)

// TestOpenRefuses: whatever is wrong with a directory is named, with what to
// do, and the directory stays as it is.
func TestOpenRefuses(t *testing.T) {
	other := func(change func(*Config)) func(*testing.T, *Config) {
		return func(_ *testing.T, c *Config) { change(c) }
	}
	remove := func(pattern string) func(*testing.T, *Config) {
		return func(t *testing.T, c *Config) {
			found, err := filepath.Glob(filepath.Join(c.Dir, pattern))
			ok(t, err)
			for _, path := range found {
				ok(t, os.RemoveAll(path))
			}
		}
	}
	write := func(name, text string) func(*testing.T, *Config) {
		return func(t *testing.T, c *Config) {
			ok(t, os.WriteFile(filepath.Join(c.Dir, name), []byte(text), 0o600))
		}
	}
	for _, c := range []struct {
		name   string
		break_ func(*testing.T, *Config)
		want   error
		says   string
	}{
		{"another cluster", other(func(c *Config) { c.Identity.ClusterID++ }), ErrOtherCluster, "initial members"},
		{"another node", other(func(c *Config) { c.Identity.NodeID++ }), ErrOtherNode, `node "node-1"`},
		{"another name", other(func(c *Config) { c.Identity.Name = "x" }), ErrOtherNode, `node "x"`},
		{"newer format", write("IDENTITY", `{"format":14,"cluster_id":7,"node_id":1,"name":"node-1"}`), ErrNewerFormat, "format 14"},
		{"older format", write("IDENTITY", `{"format":1,"cluster_id":7,"node_id":1,"name":"node-1"}`), store.ErrCorrupt, "format 1"},
		{"damaged identity", write("IDENTITY", `{"format"`), store.ErrCorrupt, "IDENTITY"},
		{"empty identity", write("IDENTITY", `{}`), store.ErrCorrupt, "IDENTITY"},
		{"no identity", remove("IDENTITY"), store.ErrCorrupt, "IDENTITY"},
		{"no log", remove("log"), store.ErrCorrupt, "log"},
		{"an emptied log", remove("log/*"), store.ErrCorrupt, "log"},
		{"no state", remove("state-*"), store.ErrCorrupt, "state"},
		{"an emptied state", remove("state-1/*"), store.ErrCorrupt, "state"},
		{"a lost segment", remove("log/0000000000000001.wal"), store.ErrCorrupt, "log"},
		{"no manifest", remove("state-1/MANIFEST"), nil, "state-1"},
		{"a lost table", remove("state-1/*.sst"), nil, "state-1"},
		{"no space", other(func(c *Config) { c.MinFreeBytes = math.MaxInt64 }), ErrNoSpace, "free some space"},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := config(t.TempDir(), nil)
			ok(t, filled(t, cfg.Dir).Close())
			c.break_(t, &cfg)
			s, err := Open(cfg)
			if err == nil {
				s.Close()
				t.Fatal("it was opened")
			}
			if c.want != nil && !errors.Is(err, c.want) {
				t.Fatalf("error %v, want %v", err, c.want)
			}
			if !strings.Contains(err.Error(), cfg.Dir) || !strings.Contains(err.Error(), c.says) {
				t.Fatalf("the error does not say enough: %v", err)
			}
		})
	}
}

// TestCutTable: Badger panics over it.
func TestCutTable(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	ok(t, filled(t, cfg.Dir).Close())
	path := testkit.OnlyFile(t, cfg.Dir, "state-1/*.sst")
	ok(t, os.Truncate(path, used(t, path)/2))
	s, err := Open(cfg)
	if err == nil {
		s.Close()
		t.Fatal("it was opened")
	}
	if !strings.Contains(err.Error(), cfg.Dir) {
		t.Fatalf("the error does not name the directory: %v", err)
	}
	t.Log(err)
}

func TestInUse(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	s := open(t, cfg)
	if _, err := Open(cfg); !errors.Is(err, ErrInUse) {
		t.Fatalf("error %v", err)
	}
	ok(t, s.Close())
	ok(t, open(t, cfg).Close())
}

// TestFirstStartAgain: a first start that was interrupted is begun again.
func TestFirstStartAgain(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	ok(t, datadir.WriteIdentity(cfg.Dir, datadir.IdentityFile{Identity: cfg.Identity}))
	ok(t, open(t, cfg).Close())
	ok(t, datadir.WriteIdentity(cfg.Dir, datadir.IdentityFile{Identity: cfg.Identity}))
	ok(t, os.RemoveAll(filepath.Join(cfg.Dir, "state-1")))
	s := open(t, cfg)
	first, err := s.Log().FirstIndex()
	ok(t, err)
	if first != 2 {
		t.Fatalf("the log starts at %d", first)
	}
}

// TestUnusedStatesAreRemoved by an Install and by Open.
func TestUnusedStatesAreRemoved(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	s := filled(t, cfg.Dir)
	in, err := s.Receive()
	ok(t, err)
	ok(t, in.Finish())
	ok(t, s.Log().Append(store.Batch{Install: &store.Install{Snapshot: cfg.Bootstrap, State: in}}))
	if got := testkit.OnlyFile(t, cfg.Dir, "state-*"); filepath.Base(got) != "state-2" {
		t.Fatalf("state %s after an Install", got)
	}
	_, err = s.Receive()
	ok(t, err)
	left := testkit.Image(t, cfg.Dir)
	if found, _ := filepath.Glob(filepath.Join(left, "state-*")); len(found) != 2 {
		t.Fatalf("states %v while one is received", found)
	}
	cfg.Dir = left
	open(t, cfg)
	if got := testkit.OnlyFile(t, left, "state-*"); filepath.Base(got) != "state-2" {
		t.Fatalf("state %s after a kill", got)
	}
}

func TestFreeBytes(t *testing.T) {
	s := open(t, config(t.TempDir(), nil))
	if free, err := s.FreeBytes(); err != nil || free == 0 {
		t.Fatalf("%d bytes free, %v", free, err)
	}
}
