package lsm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
)

// TestStaleMemtable: an iterator pins a memtable with a key, whose tombstone is then merged. The key
// stays deleted after a crash, also if the memtable's file is still there, as in earlier releases.
func TestStaleMemtable(t *testing.T) {
	for _, c := range []struct{ fileLeft, hasMark, dropped, closed bool }{
		{dropped: true},
		{fileLeft: true},
		{fileLeft: true, hasMark: true},
		{fileLeft: true, dropped: true},
		{fileLeft: true, dropped: true, hasMark: true},
		{fileLeft: true, dropped: true, closed: true},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			cfg := config(t.TempDir(), nil)
			cfg.ReadyBytes = 1000
			s := open(t, cfg)
			ok(t, s.Write([]store.Mutation{{Key: []byte("deleted"), TS: 10}, {Key: []byte("kept"), TS: 10}}))
			ok(t, s.Flush())
			if c.hasMark {
				ok(t, s.Sync())
			}
			saved := testkit.OnlyFile(t, testkit.Image(t, cfg.Dir), "*.mem")
			view, err := s.Read(20)
			ok(t, err)
			defer view.Scan(nil, nil, false).Close()
			ok(t, s.Write([]store.Mutation{{Key: []byte("deleted"), TS: 20, Delete: true}, {Key: []byte("large"), TS: 20, Value: make([]byte, 1000)}}))
			ok(t, s.Sync())
			if c.dropped {
				s.Discard(20)
			}
			merge(t, s)
			testkit.OnlyFile(t, cfg.Dir, "*.mem")
			if c.closed {
				ok(t, s.Close())
			}

			cfg.Dir = testkit.Image(t, cfg.Dir)
			if c.fileLeft {
				ok(t, os.Rename(saved, filepath.Join(cfg.Dir, filepath.Base(saved))))
			}
			s = open(t, cfg)
			for _, flushed := range badgerx.Tables(s.db, 0) {
				if flushed.MaxVersion() == 10 {
					t.Error("the stale memtable was replayed")
				}
			}
			view, err = s.Read(20)
			ok(t, err)
			if _, err := view.Get([]byte("deleted")); !errors.Is(err, store.ErrNotFound) {
				t.Errorf("the deleted key is back: %v", err)
			}
			_, err = view.Get([]byte("kept"))
			ok(t, err)
		})
	}
}

// TestReplayedStaleMemtable: an earlier release has already replayed a stale file, so a value lies
// above its tombstone. A merge of the tombstone's table keeps the tombstone.
func TestReplayedStaleMemtable(t *testing.T) {
	s := open(t, config(t.TempDir(), nil))
	for level, muts := range map[int][]store.Mutation{
		0: {{Key: []byte("deleted"), TS: 10}},
		5: {{Key: []byte("neighbor"), TS: 30}},
		6: {{Key: []byte("deleted"), TS: 20, Delete: true}, {Key: []byte("neighbor"), TS: 20}},
	} {
		ws := newWrites()
		for _, m := range muts {
			ws.add(m)
		}
		made, err := newTable(s.db, ws, nil, noPause)
		ok(t, err)
		ok(t, errors.Join(s.pending.committer.replace(&mergeJob{to: level}, []*table.Table{made}), made.DecrRef()))
	}
	s.Discard(30)
	ok(t, s.pending.compactor.merge(5, 0))
	view, err := s.Read(30)
	ok(t, err)
	if got := testkit.Dump(t, view, nil, nil, false); got != "\"neighbor\"=\n" {
		t.Errorf("got:\n%s", got)
	}
}

// TestUnflushedMemtableIsKept: earlier releases acknowledged a Sync while a memtable without a mark
// was waiting for its flush. Its file is not mistaken for a stale one.
func TestUnflushedMemtableIsKept(t *testing.T) {
	for name, c := range map[string]struct {
		ts   store.TS
		keys int
	}{"in log order": {200, 1}, "full, from a snapshot": {50, 12}} {
		t.Run(name, func(t *testing.T) {
			cfg := config(t.TempDir(), nil)
			s := open(t, cfg)
			ok(t, s.Write([]store.Mutation{{Key: []byte("flushed"), TS: 100}}))
			ok(t, s.Flush())
			ok(t, s.pending.rotateMemtable())
			for n := range c.keys {
				ok(t, s.Write([]store.Mutation{{Key: testkit.KeyNumber(n), TS: c.ts, Value: slices.Repeat([]byte{1}, 700<<10)}}))
				ok(t, s.Flush())
			}
			crashed := testkit.Image(t, cfg.Dir)
			ok(t, s.pending.rotateMemtable())
			ok(t, s.Sync())
			marked := testkit.OnlyFile(t, cfg.Dir, "*.mem")
			ok(t, testkit.CopyFile(filepath.Join(crashed, filepath.Base(marked)), marked))
			if got := testkit.CountVersions(t, open(t, config(crashed, nil))); got != 1+c.keys {
				t.Errorf("%d versions, want %d", got, 1+c.keys)
			}
		})
	}
}
