package lsm

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
)

// TestWritesAreHandedOverTogether: a state's writes wait for Badger until there
// are many, and are read all the same.
func TestWritesAreHandedOverTogether(t *testing.T) {
	s := open(t, config(t.TempDir(), nil))
	waiting := func() int {
		s.pending.mu.RLock()
		defer s.pending.mu.RUnlock()
		return len(s.pending.young.list)
	}
	get := func(key string, at store.TS) string {
		view, err := s.Read(at)
		ok(t, err)
		defer view.Close()
		value, err := view.Get([]byte(key))
		if err != nil {
			return err.Error()
		}
		return string(value)
	}
	for ts := store.TS(1); ts <= 10; ts++ {
		ok(t, s.Write([]store.Mutation{{Key: []byte("k"), Value: fmt.Append(nil, ts), TS: 2 * ts, Delete: ts == 5}}))
	}
	if n := waiting(); n != 10 {
		t.Errorf("%d writes wait for Badger, want 10", n)
	}
	for at, want := range map[store.TS]string{1: store.ErrNotFound.Error(), 2: "1", 9: "4", 10: store.ErrNotFound.Error(), 12: "6", 30: "10"} {
		if got := get("k", at); got != want {
			t.Errorf("k at %d: %s, want %s", at, got, want)
		}
	}
	// Versions may come in any order, and again.
	for _, ts := range []store.TS{40, 36, 38, 36} {
		ok(t, s.Write([]store.Mutation{{Key: []byte("any"), Value: fmt.Append(nil, waiting()), TS: ts}}))
	}
	if a, b, c := get("any", 37), get("any", 39), get("any", 50); a != "13" || b != "12" || c != "10" || waiting() != 13 {
		t.Errorf("any: %s, %s, %s of %d writes", a, b, c, waiting())
	}
	view, err := s.Read(50)
	ok(t, err)
	it := view.Scan(nil, nil, false)
	if !it.Next() || string(it.Value()) != "10" || !it.Next() || string(it.Value()) != "10" || waiting() != 13 {
		t.Errorf("an iteration finds %q, %d writes wait for Badger", it.Value(), waiting())
	}
	ok(t, s.Flush())
	if a, b := get("any", 37), get("any", 39); a != "13" || b != "12" {
		t.Errorf("any, in Badger: %s, %s", a, b)
	}
	it.Close()
	view.Close()

	// Enough of them are handed over by themselves, readable all the time.
	value := bytes.Repeat([]byte("v"), 1000)
	most := 0
	for ts := store.TS(100); ts < 100+8*handOverBytes/1000; ts++ {
		ok(t, s.Write([]store.Mutation{{Key: fmt.Append(nil, ts), Value: value, TS: ts}}))
		most = max(most, waiting())
		if got := get(fmt.Sprint(ts-50), ts); ts >= 150 && got != string(value) {
			t.Fatalf("the write at %d is not there at %d: %.20s", ts-50, ts, got)
		}
	}
	if most > aheadBytes/1000+1 {
		t.Errorf("%d writes of a thousand bytes waited for Badger", most)
	}
}

// TestFailedHandOver: what Badger did not take is read on, and nothing more is written.
func TestFailedHandOver(t *testing.T) {
	var full atomic.Bool
	cfg := config(t.TempDir(), nil)
	cfg.Space.Free = testkit.FreeUntil(&full)
	s := open(t, cfg)
	write := func(ts store.TS) error {
		return s.Write([]store.Mutation{{Key: []byte("k"), Value: fmt.Append(nil, ts), TS: ts}})
	}
	view, err := s.Read(10)
	ok(t, err)
	defer view.Close()
	ok(t, write(1))
	want := testkit.Show(view, nil, nil, false)
	full.Store(true)
	if s.Flush() == nil {
		t.Fatal("Badger has taken writes on a full disk")
	}
	if got := testkit.Show(view, nil, nil, false); got != want {
		t.Errorf("an iteration finds %q, not %q", got, want)
	}
	if write(2) == nil || s.Sync() == nil {
		t.Error("a state that has lost something takes more")
	}
	if value, err := view.Get([]byte("k")); string(value) != "1" {
		t.Errorf("k is %q, %v", value, err)
	}
}
