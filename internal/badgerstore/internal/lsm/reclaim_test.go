package lsm

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/badgerstore/internal/testkit"
	"github.com/kvorum/kvorum/internal/core/store"
)

// TestReclaim: deleted keys in the last level leave the disk without further writes. No step merges
// many tables, and Reclaim's own tombstones stay invisible.
func TestReclaim(t *testing.T) {
	cfg := config(t.TempDir(), nil)
	cfg.Shape = Shape{BaseTableBytes: 64 << 10, BaseLevelBytes: 1 << 20}
	s := open(t, cfg)
	const keys, every = 20_000, 10
	key := func(n int) []byte { return fmt.Appendf(nil, "%06d", n) }
	var puts, deletes []store.Mutation
	for n := range keys {
		puts = append(puts, store.Mutation{Key: key(n), Value: bytes.Repeat([]byte{byte(n)}, 300), TS: store.At(2, 0)})
		if n%every > 0 {
			deletes = append(deletes, store.Mutation{Key: key(n), TS: store.At(3, 0), Delete: true})
		}
	}
	ok(t, s.Write(puts))
	ok(t, s.Write(deletes))
	ok(t, s.Reclaim(nil)) // nothing is discarded yet
	for range 2 {
		ok(t, s.Flush())
		ok(t, s.flushSentinels())
		merge(t, s)
	}
	before := tableBytes(s)
	for floor, want := range map[store.TS]int64{store.At(2, 0): 0, store.At(3, 0): before - before/every} {
		if got, err := s.Reclaimable(floor); err != nil || max(int64(got)-want, want-int64(got)) > want/5 {
			t.Errorf("%d of %d bytes are reclaimable at %d, want about %d: %v", got, before, floor, want, err)
		}
	}
	s.Discard(store.At(3, 0))

	// An interrupted Reclaim can be resumed.
	enough := errors.New("enough")
	steps := 0
	if err := s.Reclaim(func(time.Duration) error {
		steps++
		if steps == 5 {
			return enough
		}
		return nil
	}); err != enough {
		t.Fatalf("after %d steps: %v", steps, err)
	}
	view, err := s.Read(store.At(3, 0))
	ok(t, err)
	ok(t, view.Versions(func(m store.Mutation) error {
		if m.TS < store.At(2, 0) {
			return fmt.Errorf("%q at %d is nobody's", m.Key, m.TS)
		}
		return nil
	}))
	view.Close()
	most, last := int64(0), tableBytes(s)
	var progress []uint64 // in percent, after each step
	ok(t, s.Reclaim(func(time.Duration) error {
		done, total := s.ReclaimProgress()
		progress = append(progress, 100*done/total)
		now := tableBytes(s)
		most, last = max(most, last-now), now
		return nil
	}))
	if !slices.IsSorted(progress) || progress[0] > 50 || progress[len(progress)-1] != 100 {
		t.Errorf("the progress was %v", progress)
	}
	if last > before/every*2 {
		t.Errorf("%d kB are left of %d with a %dth of the keys", last>>10, before>>10, every)
	}
	if most > before/4 {
		t.Errorf("a step has freed %d kB of %d at once", most>>10, before>>10)
	}
	ok(t, s.Reclaim(func(time.Duration) error { return errors.New("there was nothing to do") }))
	if got := testkit.CountVersions(t, s); got != keys/every {
		t.Errorf("%d versions are left, want %d", got, keys/every)
	}
}

func tableBytes(s *State) (bytes int64) {
	for _, l := range s.db.Levels() {
		bytes += l.Size
	}
	return bytes
}
