package badgerstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/datadir"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/tests/harness"
)

// occupy fills the disk with a file.
func occupy(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	ok(t, err)
	defer f.Close()
	for block := make([]byte, 1<<20); len(block) > 0; {
		if _, err := f.Write(block); errors.Is(err, unix.ENOSPC) {
			block = block[:len(block)/2]
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

// settled returns when no memtable is being flushed.
func settled(t *testing.T, s *Store) {
	t.Helper()
	ok(t, s.State().Sync())
	for {
		numbers, err := filepath.Glob(filepath.Join(s.stateDir(s.number), "*.mem"))
		ok(t, err)
		if len(numbers) == 1 {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// TestFullDisk: a state of the maximum size, on a disk that another program then fills, can still be
// closed, opened and emptied, and then has room again.
func TestFullDisk(t *testing.T) {
	disk := harness.SmallDisk(t, "160m")
	cfg := config(filepath.Join(disk, "node"), nil)
	s := open(t, cfg)
	left := func() uint64 {
		free, err := s.FreeBytes()
		ok(t, err)
		return free
	}
	const least = 20 << 20
	value, ts, keys := bytes.Repeat([]byte("v"), 200_000), store.TS(1), 0
	write := func(m store.Mutation) {
		ts++
		m.TS = ts
		ok(t, s.State().Write([]store.Mutation{m}))
	}
	for left() >= least {
		for range 10 {
			write(store.Mutation{Key: fmt.Append(nil, keys), Value: value})
			keys++
		}
	}
	if keys < 100 {
		t.Errorf("the disk is full with %d keys", keys)
	}
	settled(t, s)
	occupy(t, filepath.Join(disk, "foreign"))
	ok(t, s.Close())
	cfg.tune.state.NewTables = 8 // requests a merge, for which there is no space
	s = open(t, cfg)
	for n := range 100 { // as in a replay of the log
		ok(t, s.State().Write([]store.Mutation{{Key: fmt.Append(nil, keys-100+n), Value: value, TS: ts - 99 + store.TS(n)}}))
	}
	ok(t, s.State().Sync())
	for n := range keys {
		write(store.Mutation{Key: fmt.Append(nil, n), Delete: true})
	}
	ok(t, s.State().Sync())
	s.State().Discard(ts)
	ok(t, s.Reclaim(nil))
	if free := left(); free < least {
		t.Errorf("%d MiB are left after all was deleted", free>>20)
	}
	view, err := s.State().Read(ts)
	ok(t, err)
	it := view.Scan(nil, nil, false)
	if it.Next() {
		t.Errorf("%s is still there", it.Key())
	}
	ok(t, it.Err())
	it.Close()
	view.Close()
	write(store.Mutation{Key: []byte("new"), Value: value})
	ok(t, s.State().Sync())
}

// TestLeftFilesMakeRoom: Open removes leftover files when it needs their space.
func TestLeftFilesMakeRoom(t *testing.T) {
	for name, left := range map[string]string{
		"a merge's table":       "state-1/009999.sst",
		"a received state":      "state-2/000001.sst",
		"a spare file for logs": "log/0000000000000063.free",
	} {
		cfg := config(t.TempDir(), nil)
		ok(t, open(t, cfg).Close())
		path := filepath.Join(cfg.Dir, left)
		ok(t, os.MkdirAll(filepath.Dir(path), 0o700))
		ok(t, os.WriteFile(path, []byte("cut sh"), 0o600))
		cfg.tune.free = func(string) (uint64, error) {
			if _, err := os.Stat(path); err == nil {
				return 0, nil
			}
			return datadir.WorkBytes, nil
		}
		s, err := Open(cfg)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		ok(t, s.Close())
	}
}

// A received state leaves the last of the disk to the state in use.
func TestReceiveLeavesSpace(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.tune.free = func(string) (uint64, error) { return datadir.WorkBytes - 1, nil }
	s, row := open(t, cfg), []store.Mutation{{Key: []byte("k"), Value: []byte("v"), TS: 2}}
	in, err := s.Receive()
	ok(t, err)
	if err := in.Write(row); !errors.Is(err, ErrNoSpace) {
		t.Errorf("receiving: %v", err)
	}
	ok(t, in.Abort())
	ok(t, s.State().Write(row))
	ok(t, s.State().Sync())
}
