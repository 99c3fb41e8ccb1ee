package lsm

import (
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
)

// A scan does not wait for a flush.
func TestScanDuringFlush(t *testing.T) {
	s := open(t, config(t.TempDir(), nil))
	scan := func(lower, upper string, reverse bool) (found string) {
		view, err := s.Read(store.EndOf(1))
		ok(t, err)
		defer view.Close()
		it := view.Scan([]byte(lower), []byte(upper), reverse)
		defer it.Close()
		for it.Next() {
			found += string(it.Key())
		}
		ok(t, it.Err())
		return found
	}
	put := func(ts store.TS, keys ...string) {
		for _, key := range keys {
			ok(t, s.Write([]store.Mutation{{Key: []byte(key), TS: ts}}))
		}
	}
	put(1, "a", "b", "c", "d")
	ok(t, s.Flush())
	put(2, "b1", "c")
	s.pending.handing.Lock() // as during a slow flush
	defer s.pending.handing.Unlock()
	for _, r := range [][3]string{{"a", "b1", "ab"}, {"c1", "e", "d"}, {"b2", "c", ""}} {
		if got := scan(r[0], r[1], false); got != r[2] {
			t.Errorf("from %s to %s: %s, want %s", r[0], r[1], got, r[2])
		}
	}
	if got := scan("a", "c", true); got != "b1ba" {
		t.Errorf("backwards: %s", got)
	}
}
