package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"testing"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/badgerx"
	"github.com/kvorum/kvorum/internal/core/store"
)

// compareAll checks Get for each key.
func compareAll(t *testing.T, s *State, want map[string][]byte) {
	t.Helper()
	v, err := s.Read(math.MaxUint64 - 1)
	ok(t, err)
	defer v.Close()
	wrong := 0
	for key, value := range want {
		if got, err := v.Get([]byte(key)); err != nil || !bytes.Equal(got, value) {
			wrong++
		}
	}
	if wrong > 0 {
		t.Fatalf("%d of %d keys are wrong", wrong, len(want))
	}
}

// TestKeyIndexInLargeBlocks: a block of an earlier release may have more entries than a slot can address.
func TestKeyIndexInLargeBlocks(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.HashMask = 1<<36 - 1 // few buckets
	cfg.BlockBytes = 1 << 20
	cfg.ReadyBytes = 1 << 10
	s := open(t, cfg)
	want := map[string][]byte{}
	ts := store.TS(10)
	for range 2 {
		var muts []store.Mutation
		for _, n := range rand.New(rand.NewPCG(1, 1)).Perm(20_000) {
			ts++
			key, value := fmt.Appendf(nil, "%05d", n), fmt.Append(nil, ts)
			want[string(key)] = value
			muts = append(muts, store.Mutation{Key: key, Value: value, TS: ts})
		}
		ok(t, s.Write(muts))
		ok(t, s.Flush())
		compareAll(t, s, want)
		ok(t, s.RebuildIndex())
		compareAll(t, s, want)
	}
	ok(t, s.pending.compactor.merge(0, 0))
	compareAll(t, s, want)
}

// TestScanOnlyKeysAreNotIndexed: they can still be read, and however many there are, they displace no
// other key from the index.
func TestScanOnlyKeysAreNotIndexed(t *testing.T) {
	for name, ready := range map[string]int{"tables": 1, "memtable": 1 << 30} {
		t.Run(name, func(t *testing.T) {
			cfg := config(t.TempDir(), nil)
			cfg.ReadyBytes = ready
			cfg.ScanOnly = func(key []byte) bool { return key[0] == 'x' }
			s := open(t, cfg)
			want := map[string][]byte{"k": []byte("v")}
			muts := []store.Mutation{{Key: []byte("k"), Value: want["k"], TS: 10}}
			for n := range 100_000 {
				key, value := fmt.Appendf(nil, "x%06d", n), fmt.Append(nil, n)
				muts = append(muts, store.Mutation{Key: key, Value: value, TS: 11})
				if n%100 == 0 {
					want[string(key)] = value
				}
			}
			ok(t, s.Write(muts))
			ok(t, s.Flush())
			compareAll(t, s, want)
			var buf []byte
			for n := range 100 {
				if _, bound := s.pending.index.Find(fmt.Appendf(nil, "absent%d", n), &buf); bound == math.MaxUint64 {
					t.Fatal("the index is too full to rule out an absent key")
				}
			}
		})
	}
}

// TestKeyIndexOfSnapshot: a snapshot arrives in key order, not in version order.
func TestKeyIndexOfSnapshot(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.HashMask = 1<<36 - 1
	s := open(t, cfg)
	want := map[string][]byte{}
	var muts []store.Mutation
	for n, ts := range rand.New(rand.NewPCG(1, 1)).Perm(10_000) {
		key, value := fmt.Appendf(nil, "%05d", n), fmt.Append(nil, ts)
		want[string(key)] = value
		muts = append(muts, store.Mutation{Key: key, Value: value, TS: store.TS(ts + 10)})
	}
	ok(t, s.Write(muts))
	ok(t, s.Sync())
	compareAll(t, s, want)
}

// TestKeyIndexWhileReclaiming: Reclaim's tombstones hide nothing during a rebuild of the index.
func TestKeyIndexWhileReclaiming(t *testing.T) {
	s := open(t, config(t.TempDir(), nil))
	var muts []store.Mutation
	for n := range 100_000 {
		muts = append(muts, store.Mutation{Key: fmt.Appendf(nil, "%06d", n), Value: []byte("value"), TS: store.TS(n + 10)})
	}
	ok(t, s.Write(muts))
	ok(t, s.Flush())
	ok(t, s.pending.compactor.merge(0, 0))
	tables := s.db.Tables()
	ok(t, s.overlap(tables))
	want := map[string][]byte{}
	for _, table := range tables {
		want[string(table.Left[1:len(table.Left)-8])] = []byte("value")
	}
	placed := make(chan error, 1)
	go func() { placed <- s.RebuildIndex() }()
	for {
		compareAll(t, s, want)
		select {
		case err := <-placed:
			ok(t, err)
			compareAll(t, s, want)
			return
		default:
		}
	}
}

// TestKeyIndexAfterFailure: a table that could not be added is not read.
func TestKeyIndexAfterFailure(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.ReadyBytes = 1
	s := open(t, cfg)
	write := func(ts store.TS) error {
		ok(t, s.Write([]store.Mutation{{Key: []byte("k"), Value: fmt.Append(nil, ts), TS: ts}}))
		return s.Flush()
	}
	ok(t, write(10))
	view, err := s.Read(10)
	ok(t, err)
	defer view.Close()
	manifest := (**os.File)(reflect.ValueOf(s.db).Elem().FieldByName("manifest").Elem().FieldByName("fp").Addr().UnsafePointer())
	file := *manifest
	defer func() { *manifest = file }() // otherwise Close never returns
	*manifest = nil
	if write(20) == nil {
		t.Fatal("Badger has taken a table that it could not list")
	}
	if got, err := view.Get([]byte("k")); err != nil || string(got) != "10" {
		t.Errorf("%q, %v", got, err)
	}
}

// TestKeyIndexInDamagedTable: a merge may read a corrupt table that is not part of its input.
func TestKeyIndexInDamagedTable(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.HashMask = 1
	cfg.ReadyBytes = 1
	s := open(t, cfg)
	put := func(ts store.TS) {
		ok(t, s.Write([]store.Mutation{{Key: fmt.Append(nil, ts), Value: make([]byte, 500), TS: ts}}))
		ok(t, s.Flush())
	}
	put(10)
	ok(t, s.pending.compactor.merge(0, 0))
	for ts := range store.TS(30) {
		put(20 + ts) // the slots point to level 0
	}
	for _, made := range badgerx.Tables(s.db, 0) {
		f, err := os.OpenFile(table.NewFilename(made.ID(), s.dir), os.O_WRONLY, 0)
		ok(t, err)
		_, err = f.WriteAt(bytes.Repeat([]byte{0xff}, int(made.Size())), 0)
		ok(t, errors.Join(err, f.Close()))
	}
	if err := s.pending.compactor.merge(len(s.db.Levels())-2, 0); err != nil && !errors.Is(err, store.ErrCorrupt) {
		t.Error(err)
	}
}
