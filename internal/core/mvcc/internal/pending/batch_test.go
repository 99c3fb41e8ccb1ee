package pending_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
)

// model has the mod revision of each live key.
type model map[string]int64

func (m model) between(lower, upper string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(key string) bool { return key < lower || key >= upper })
}

func (m model) put(b *pending.Batch, key string, revision int64) {
	v := &pending.Version{Key: []byte(key), TS: b.Src.TS, Rec: &stored.Record{Mod: revision, Version: 1}}
	if m[key] == 0 {
		v.Adds = 1
	}
	b.Write(v, 0)
	m[key] = revision
}

func (m model) hide(b *pending.Batch, lower, upper string) {
	keys := m.between(lower, upper)
	b.Src.Overlay.Hide(keyrange.Interval{Lower: lower, Upper: upper}, len(keys), b.Src.TS)
	for _, key := range keys {
		delete(m, key)
	}
}

// batchAfter returns a batch for entry 2 on a store to which entry 1 has added keys.
func batchAfter(t *testing.T, keys ...string) (*pending.Batch, model) {
	state, m := memstore.New(nil).State(), model{}
	empty := must(state.Read(0))
	defer empty.Close()
	segments := must(pending.OpenSegments(empty))
	b := pending.NewBatch(stored.Reader{View: empty, Segments: segments.Show()}, nil, 0)
	b.Begin(store.At(1, 0))
	for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
		m.put(&b, key, 2)
	}
	segments.Count(b.Changes)
	if err := b.WriteSegments(&segments, 1, 4); err != nil {
		t.Fatal(err)
	}
	if err := state.Write(b.Muts); err != nil {
		t.Fatal(err)
	}
	view := must(state.Read(store.EndOf(1)))
	t.Cleanup(view.Close)
	return new(pending.NewBatch(stored.Reader{View: view, Segments: segments.Show()}, nil, 0)), m
}

// check compares a lookup, a scan and a count with the model.
func (m model) check(t *testing.T, src pending.Source, lower, upper string, reverse bool) {
	t.Helper()
	rec, found, err := src.Get([]byte(lower))
	if err != nil || found != (m[lower] != 0) || rec.Mod != m[lower] {
		t.Fatalf("at %d, key %s has revision %d, want %d: %v", src.TS, lower, rec.Mod, m[lower], err)
	}
	want := m.between(lower, upper)
	if reverse {
		slices.Reverse(want)
	}
	var got []string
	err = src.Scan([]byte(lower), []byte(upper), reverse, func(i *stored.Item) (bool, error) {
		got = append(got, string(i.Key))
		if mod := must(i.Record()).Mod; mod != m[string(i.Key)] {
			t.Errorf("at %d, a scan has key %s with revision %d, want %d", src.TS, i.Key, mod, m[string(i.Key)])
		}
		return true, nil
	})
	count := must(src.Count([]byte(lower), []byte(upper)))
	if err != nil || !slices.Equal(got, want) || count != int64(len(want)) {
		t.Fatalf("at %d, [%s, %s) has %q and the count %d, want %q: %v", src.TS, lower, upper, got, count, want, err)
	}
}

// Commands put keys, delete keys, hide ranges and fail. Reads as of every command so far must match a map.
func TestReadsMatchAMap(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 1))
		key := func() string { return fmt.Sprintf("k%02d", random.IntN(60)) }
		var keys []string
		for range 50 {
			keys = append(keys, key())
		}
		b, m := batchAfter(t, keys...)
		var history []model
		for n := range 80 {
			b.Begin(store.At(2, n))
			next, mutations := maps.Clone(m), len(b.Muts)
			kind := random.IntN(6) // a command is of one kind, so that it never puts and deletes the same key
			for range 1 + random.IntN(4) {
				k, other := key(), key()
				switch {
				case kind == 0:
					next.hide(b, min(k, other), max(k, other)+"x")
				case kind == 1 && next[k] != 0:
					b.Delete([]byte(k), &stored.Record{}, false)
					delete(next, k)
				case kind > 1 && next[k] != int64(3+n):
					next.put(b, k, int64(3+n))
				}
				next.check(t, b.Src, min(k, other), max(k, other), false)
			}
			if random.IntN(4) == 0 {
				b.Rollback()
				if len(b.Muts) != mutations || len(b.Changes) > 0 {
					t.Fatalf("a rollback left %d mutations and %d changes", len(b.Muts)-mutations, len(b.Changes))
				}
			} else {
				b.Src.Overlay.Keep()
				m = next
			}
			history = append(history, m)
			for _, earlier := range []int{n, random.IntN(n + 1), random.IntN(n + 1)} {
				src := b.Src
				src.TS = store.At(2, earlier)
				history[earlier].check(t, src, key(), key(), random.IntN(2) == 0)
			}
		}
	}
}
