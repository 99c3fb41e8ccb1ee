package badgerstore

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

	"github.com/kvorum/kvorum/libs/core/store"
)

// compareAll asks for each key.
func compareAll(t *testing.T, s *state, want map[string][]byte) {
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

// TestPlacesInLargeBlocks: a block may have more entries than there are places for, if it is
// of an older version.
func TestPlacesInLargeBlocks(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.tune.hashed = 1<<36 - 1 // few groups
	cfg.tune.state.blockBytes = 1 << 20
	cfg.tune.state.readyBytes = 1 << 10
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
		ok(t, s.State().Write(muts))
		ok(t, s.state.settle())
		compareAll(t, s.state, want)
		ok(t, s.state.placeAll())
		compareAll(t, s.state, want)
	}
	ok(t, s.state.pending.merger.merge(0, 0))
	compareAll(t, s.state, want)
}

// TestPlacesOfSnapshot: a snapshot comes in the order of its keys, not of their versions.
func TestPlacesOfSnapshot(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.tune.hashed = 1<<36 - 1
	s := open(t, cfg)
	in, err := s.Receive()
	ok(t, err)
	defer in.Abort()
	want := map[string][]byte{}
	var muts []store.Mutation
	for n, ts := range rand.New(rand.NewPCG(1, 1)).Perm(10_000) {
		key, value := fmt.Appendf(nil, "%05d", n), fmt.Append(nil, ts)
		want[string(key)] = value
		muts = append(muts, store.Mutation{Key: key, Value: value, TS: store.TS(ts + 10)})
	}
	ok(t, in.Write(muts))
	ok(t, in.Finish())
	compareAll(t, in.(*incoming).state, want)
}

// TestPlacesWhileReclaiming: the deletions of a Reclaim hide nothing while keys get new places.
func TestPlacesWhileReclaiming(t *testing.T) {
	s := open(t, config(t.TempDir(), nil))
	var muts []store.Mutation
	for n := range 100_000 {
		muts = append(muts, store.Mutation{Key: fmt.Appendf(nil, "%06d", n), Value: []byte("value"), TS: store.TS(n + 10)})
	}
	ok(t, s.State().Write(muts))
	ok(t, s.state.settle())
	ok(t, s.state.pending.merger.merge(0, 0))
	tables := s.state.db.Tables()
	ok(t, s.state.overlap(tables))
	want := map[string][]byte{}
	for _, table := range tables {
		want[string(table.Left[1:len(table.Left)-8])] = []byte("value")
	}
	placed := make(chan error, 1)
	go func() { placed <- s.state.placeAll() }()
	for {
		compareAll(t, s.state, want)
		select {
		case err := <-placed:
			ok(t, err)
			compareAll(t, s.state, want)
			return
		default:
		}
	}
}

// TestPlacesAfterFailure: a table that Badger does not take is not read.
func TestPlacesAfterFailure(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.tune.state.readyBytes = 1
	s := open(t, cfg)
	write := func(ts store.TS) error {
		ok(t, s.State().Write([]store.Mutation{{Key: []byte("k"), Value: fmt.Append(nil, ts), TS: ts}}))
		return s.state.settle()
	}
	ok(t, write(10))
	view, err := s.state.Read(10)
	ok(t, err)
	defer view.Close()
	manifest := field(field(reflect.ValueOf(s.state.db), "manifest"), "fp").Addr().Interface().(**os.File)
	file := *manifest
	defer func() { *manifest = file }() // or Badger tries for ever to close
	*manifest = nil
	if write(20) == nil {
		t.Fatal("Badger has taken a table that it could not list")
	}
	if got, err := view.Get([]byte("k")); err != nil || string(got) != "10" {
		t.Errorf("%q, %v", got, err)
	}
}

// TestPlacesInDamagedTable: a merge may have to look into a table that it does not merge.
func TestPlacesInDamagedTable(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.tune.hashed = 1
	cfg.tune.state.readyBytes = 1
	s := open(t, cfg)
	put := func(ts store.TS) {
		ok(t, s.State().Write([]store.Mutation{{Key: fmt.Append(nil, ts), Value: make([]byte, 500), TS: ts}}))
		ok(t, s.state.settle())
	}
	put(10)
	ok(t, s.state.pending.merger.merge(0, 0))
	for ts := range store.TS(30) {
		put(20 + ts) // the places are in tables of level 0
	}
	for _, made := range tablesAt(s.state.db, 0) {
		f, err := os.OpenFile(table.NewFilename(made.ID(), s.state.dir), os.O_WRONLY, 0)
		ok(t, err)
		_, err = f.WriteAt(bytes.Repeat([]byte{0xff}, int(made.Size())), 0)
		ok(t, errors.Join(err, f.Close()))
	}
	if err := s.state.pending.merger.merge(len(s.state.db.Levels())-2, 0); err != nil && !errors.Is(err, store.ErrCorrupt) {
		t.Error(err)
	}
}
