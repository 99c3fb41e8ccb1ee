package lsm

import (
	"errors"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
)

// TestVersionCache: a version in the memtable is searched for once, and hides no other.
func TestVersionCache(t *testing.T) {
	s, key := open(t, config(t.TempDir(), nil)), []byte("a")
	write := func(m store.Mutation) {
		t.Helper()
		m.Key = key
		ok(t, s.Write([]store.Mutation{m}))
		ok(t, s.Flush())
	}
	read := func(ts store.TS, want string) []byte {
		t.Helper()
		value, err := (&stateView{state: s, ts: ts}).Get(key)
		if string(value) != want || errors.Is(err, store.ErrNotFound) != (want == "") {
			t.Fatalf("at %d: %q, %v, want %q", ts, value, err, want)
		}
		return value
	}
	write(store.Mutation{TS: 2, Value: []byte("first")})
	if once, again := read(2, "first"), read(9, "first"); &once[0] != &again[0] {
		t.Error("the version was read from Badger twice")
	}
	read(1, "")
	write(store.Mutation{TS: 4, Value: []byte("second")})
	read(9, "second")
	read(2, "first")
	read(3, "first")
	read(4, "second")
	write(store.Mutation{TS: 4, Value: []byte("replayed")})
	read(4, "replayed")
	write(store.Mutation{TS: 5, Delete: true})
	read(9, "")
}
