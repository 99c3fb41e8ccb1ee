package livekeys

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// fixture is a store with its index.
type fixture struct {
	*Index
	t     *testing.T
	state store.State
	now   store.TS
	live  map[string]bool
}

func newFixture(t *testing.T, limits Limits) *fixture {
	return &fixture{Index: New(1, limits), t: t, state: memstore.New(nil).State(), now: 1, live: map[string]bool{}}
}

// toggle writes one batch, which deletes the keys that exist and creates the others.
func (f *fixture) toggle(keys ...string) {
	changes := f.toggled(keys...)
	f.Advance(f.now, changes)
}

// clearBetween writes one batch, which toggles keys before and after it clears a range.
func (f *fixture) clearBetween(b bounds, keys ...string) {
	changes := f.toggled(keys...)
	f.now++
	c := Clear{b.lower, b.upper, f.now}
	for key := range f.live {
		if b.contains(key) {
			f.write(store.Mutation{Key: []byte(key), TS: f.now, Delete: true})
			delete(f.live, key)
		}
	}
	changes = append(changes, f.toggled(keys...)...)
	f.Advance(f.now, changes, c)
}

func (f *fixture) toggled(keys ...string) (changes []Change) {
	for i, key := range keys {
		if i%2 == 0 || key == keys[i-1] { // some changes share a timestamp
			f.now++
		}
		f.write(store.Mutation{Key: []byte(key), Value: fmt.Append(nil, f.now), TS: f.now, Delete: f.live[key]})
		changes = append(changes, Change{key, f.now, !f.live[key]})
		f.live[key] = !f.live[key]
		if !f.live[key] {
			delete(f.live, key)
		}
	}
	return changes
}

func (f *fixture) write(m store.Mutation) {
	must.OK(f.t, f.state.Write([]store.Mutation{m}))
}

func (f *fixture) view(ts store.TS) *spyView {
	v, err := f.state.Read(ts)
	must.OK(f.t, err)
	f.t.Cleanup(v.Close)
	return &spyView{View: v, failAfter: -1}
}

// list reads all keys and values through the index.
func (f *fixture) list(v store.View) (keys []string, err error) {
	it := f.Scan(v, f.now, nil, []byte("z"), false)
	defer it.Close()
	for it.Next() {
		it.Value()
		keys = append(keys, string(it.Key()))
	}
	return keys, it.Err()
}

// spyView counts operations, and can make a scan fail.
type spyView struct {
	store.View
	gets, scans int
	failAfter   int        // keys; negative: never
	visits      func() int // the cost of a step; nil: unknown
}

func (v *spyView) Get(key []byte) ([]byte, error) {
	v.gets++
	return v.View.Get(key)
}

func (v *spyView) Scan(lower, upper []byte, reverse bool) store.Iterator {
	v.scans++
	it := &failingIterator{Iterator: v.View.Scan(lower, upper, reverse), left: v.failAfter}
	if v.visits == nil {
		return it
	}
	return &costedIterator{Iterator: it, visits: v.visits}
}

type costedIterator struct {
	store.Iterator
	visits  func() int
	visited int
}

func (it *costedIterator) Next() bool {
	it.visited += it.visits()
	return it.Iterator.Next()
}

func (it *costedIterator) Visited() int { return it.visited }

type failingIterator struct {
	store.Iterator
	left int
	err  error
}

var errInjected = errors.New("injected")

func (it *failingIterator) Next() bool {
	it.left--
	if it.left == -1 {
		it.err = errInjected
	}
	return it.err == nil && it.Iterator.Next()
}

func (it *failingIterator) Err() error { return it.err }

// checkInvariants compares the spans with the store, and their memory with the limits.
func (f *fixture) checkInvariants() {
	f.t.Helper()
	live := slices.Sorted(maps.Keys(f.live))
	bytes, end := 0, ""
	f.spans.tree.Scan(func(lower string, s *span) bool {
		want := (&span{keys: live}).within(s.bounds)
		if lower != s.lower || s.lower < end || s.lower >= s.upper || !slices.Equal(s.keys, want) || len(s.keys) > f.limits.SpanKeys {
			f.t.Fatalf("span %q after %q has %q, want %q", s.bounds, end, s.keys, want)
		}
		measured := span{bounds: s.bounds, keys: s.keys}
		new(spans).measure(&measured)
		bytes, end = bytes+measured.bytes, s.upper
		return true
	})
	if bytes != f.spans.bytes || bytes > f.limits.Bytes || f.spans.lru.Len() != f.spans.tree.Len() {
		f.t.Fatalf("%d spans (%d in the LRU list) take %d bytes, accounted %d, limit %d", f.spans.tree.Len(), f.spans.lru.Len(), bytes, f.spans.bytes, f.limits.Bytes)
	}
	if f.past.spans.bytes > f.limits.Bytes/pastShare {
		f.t.Fatalf("the spans of old timestamps take %d bytes", f.past.spans.bytes)
	}
	bytes = 0
	for _, c := range f.log {
		bytes += c.bytes()
	}
	if bytes != f.logBytes || bytes > f.limits.LogBytes {
		f.t.Fatalf("the log takes %d bytes, accounted %d, limit %d", bytes, f.logBytes, f.limits.LogBytes)
	}
}

// openScan is a scan through the index beside the same scan of the store.
type openScan struct {
	got, want store.Iterator
	view      *spyView
}

// step compares the next key, and reports whether there was one.
func (s *openScan) step(t *testing.T) bool {
	t.Helper()
	got, want := s.got.Next(), s.want.Next()
	if err := s.got.Err(); err != nil {
		if got || s.view.failAfter < 0 || !errors.Is(err, errInjected) {
			t.Fatalf("Next is %v with the error %v", got, err)
		}
		return false
	}
	if got != want {
		t.Fatalf("Next is %v, want %v", got, want)
	}
	if got && (!slices.Equal(s.got.Key(), s.want.Key()) || !slices.Equal(s.got.Value(), s.want.Value())) {
		t.Fatalf("%q=%q, want %q=%q", s.got.Key(), s.got.Value(), s.want.Key(), s.want.Value())
	}
	return got
}

// TestAgainstStore interleaves writes with the steps of several scans, at current and old timestamps
// and in both directions. Some are abandoned or fail, and small limits cause evictions.
func TestAgainstStore(t *testing.T) {
	hits := 0
	for seed := range uint64(150) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			f := newFixture(t, Limits{SpanKeys: 2 + rng.IntN(10), Bytes: 1 << (8 + rng.IntN(9)), LogBytes: 1 << (5 + rng.IntN(11))})
			key := func() string { // neighbors and prefixes of each other
				b := make([]byte, 1+rng.IntN(4))
				for i := range b {
					b[i] = "\x00a\xff"[rng.IntN(3)]
				}
				return string(b)
			}
			var scans []*openScan
			for range 400 {
				switch n := rng.IntN(10); {
				case n < 3:
					keys := make([]string, rng.IntN(1<<rng.IntN(6)))
					for i := range keys {
						keys[i] = key()
					}
					if b := (bounds{key(), key()}); b.lower < b.upper && rng.IntN(5) == 0 {
						f.clearBetween(b, keys...)
					} else {
						f.toggle(keys...)
					}
				case len(scans) == 0 || n < 5 && len(scans) < 4:
					ts := f.now - min(f.now-1, store.TS(rng.IntN(1<<rng.IntN(7))))
					lower, upper, reverse, v := []byte(key()), []byte(key()), rng.IntN(2) == 0, f.view(ts)
					if slices.Compare(lower, upper) > 0 {
						lower, upper = upper, lower
					}
					if rng.IntN(10) == 0 {
						v.failAfter = rng.IntN(8)
					}
					if seed%2 == 0 { // only some parts are expensive
						v.visits = func() int { return rng.IntN(20) }
					}
					scans = append(scans, &openScan{f.Scan(v, ts, lower, upper, reverse), v.View.Scan(lower, upper, reverse), v})
				default:
					i, more := rng.IntN(len(scans)), true
					for steps := rng.IntN(20); steps > 0 && more; steps-- {
						more = scans[i].step(t)
					}
					if !more || rng.IntN(6) == 0 {
						scans[i].got.Close()
						hits += scans[i].view.gets
						scans = slices.Delete(scans, i, i+1)
					}
				}
				f.checkInvariants()
			}
		})
	}
	if hits < 1000 {
		t.Errorf("only %d keys came from the cache", hits)
	}
}

func numbered(n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("%04d", i))
	}
	return keys
}

// The spans of deleted keys are merged, so that a scan does not visit them either.
func TestEmptySpansAreMerged(t *testing.T) {
	f := newFixture(t, Limits{SpanKeys: 8, Bytes: 1 << 20, LogBytes: 1 << 10})
	must.OK(t, must.Err(f.list(f.view(f.now))))
	keys := numbered(1000)
	f.toggle(keys...)
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	f.toggle(keys...)
	if n := f.spans.tree.Len(); n != 1 {
		t.Errorf("%d spans cover no keys", n)
	}
}

// A scan is cached even if writes overtake it, as they always do in a busy range.
func TestOvertakenScanIsCached(t *testing.T) {
	f := newFixture(t, Limits{SpanKeys: 8, Bytes: 1 << 20, LogBytes: 1 << 10})
	f.toggle("a", "b", "c")
	it := f.Scan(f.view(f.now), f.now, nil, []byte("z"), false)
	it.Next()
	f.toggle("a", "c", "d")
	for it.Next() {
	}
	it.Close()
	v := f.view(f.now)
	if keys, err := f.list(v); err != nil || !slices.Equal(keys, []string{"b", "d"}) || v.scans > 0 {
		t.Errorf("%q after %d scans of the store: %v", keys, v.scans, err)
	}
}

func TestEvictsLeastRecentlyUsed(t *testing.T) {
	f := newFixture(t, Limits{SpanKeys: 8, Bytes: 2 << 10, LogBytes: 1 << 10})
	v := f.view(f.now)
	read := func(key string) { f.Scan(v, f.now, []byte(key), []byte(key+"/"), false).Next() }
	for _, key := range numbered(100) {
		read(key)
		read("hot")
	}
	f.checkInvariants()
	if v.scans != 101 {
		t.Errorf("%d scans of the store for 101 ranges", v.scans)
	}
}

func TestMissingKeyIsCorruption(t *testing.T) {
	f := newFixture(t, Limits{SpanKeys: 8, Bytes: 1 << 20, LogBytes: 1 << 10})
	f.toggle("a")
	must.OK(t, must.Err(f.list(f.view(f.now))))
	f.now++
	f.write(store.Mutation{Key: []byte("a"), TS: f.now, Delete: true})
	f.Advance(f.now, nil)
	if _, err := f.list(f.view(f.now)); !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("got %v, want corruption", err)
	}
}
