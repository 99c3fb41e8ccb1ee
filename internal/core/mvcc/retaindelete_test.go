package mvcc

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/retention"
	"github.com/kvorum/kvorum/internal/core/store"
)

// rowsState counts lookups and the use of iterators over retained rows, and records the writes of those rows.
type rowsState struct {
	store.State
	lookups, steps, open int
	failAt               int // the step from which iterators fail; 0 for none
	written              []string
}

type rowsView struct {
	store.View
	s      *rowsState
	closed bool
}

type rowsIterator struct {
	store.Iterator
	v *rowsView
}

// reusingIterator overwrites the previous value, as the iterator over Badger does.
type reusingIterator struct {
	store.Iterator
	value []byte
}

func (it *reusingIterator) Value() []byte {
	it.value = append(it.value[:0], it.Iterator.Value()...)
	return it.value
}

func (s *rowsState) Write(muts []store.Mutation) error {
	for _, m := range muts {
		if m.Key[0] == retention.PrefixRows || m.Key[0] == retention.PrefixRule {
			s.written = append(s.written, fmt.Sprintf("%q %x %d %v", m.Key, m.Value, m.TS, m.Delete))
		}
	}
	return s.State.Write(muts)
}

func (s *rowsState) Read(ts store.TS) (store.View, error) {
	view, err := s.State.Read(ts)
	return &rowsView{View: view, s: s}, err
}

func (v *rowsView) Get(key []byte) ([]byte, error) { v.s.lookups++; return v.View.Get(key) }

func (v *rowsView) Close() { v.closed = true; v.View.Close() }

func (v *rowsView) Scan(lower, upper []byte, reverse bool) store.Iterator {
	it := &reusingIterator{Iterator: v.View.Scan(lower, upper, reverse)}
	if lower[0] != retention.PrefixRows {
		return it
	}
	v.s.open++
	return rowsIterator{it, v}
}

func (it rowsIterator) Next() bool { it.v.s.steps++; return it.Err() == nil && it.Iterator.Next() }

func (it rowsIterator) Close() { it.v.s.open--; it.Iterator.Close() }

func (it rowsIterator) Err() error {
	if s := it.v.s; it.v.closed || s.failAt > 0 && s.steps >= s.failAt {
		return store.ErrClosed
	}
	return it.Iterator.Err()
}

// rowsFixture has a bucket with the prefix /b/.
func rowsFixture(t *testing.T) (*fixture, *rowsState) {
	f, _ := deferringFixture(t, 6)
	f.setUp(`1 x bucket_set { name: "b" settings { history: 3 } }`)
	s := &rowsState{State: f.node.State()}
	f.st = s
	return f, s
}

func (f *fixture) applyTexts(texts ...string) error {
	e := Entry{Index: f.Published().Index + 1, Term: 1, Time: 1e18}
	for _, text := range texts {
		e.Commands = append(e.Commands, parse(f.t, text, &command.Command{}))
	}
	_, err := f.Apply([]Entry{e})
	return err
}

const deleteBucketKeys = `delete_range { key: "/b/" range_end: "/b0" }`

func TestPartsRetainTheSameRows(t *testing.T) {
	g := rand.New(rand.NewPCG(1, 0))
	whole, want := rowsFixture(t)
	split, got := rowsFixture(t)
	whole.limits.large.partChanges = math.MaxInt
	key := func() string { return fmt.Sprintf(`"/b/%d"`, g.IntN(200)) }
	texts := []string{`retain { prefix: "/b/1" versions: 1 }`, `retain { prefix: "/" versions: 2 }`}
	for round := range 30 {
		split.limits.large.partChanges, split.limits.spillBytes = 1+g.IntN(4), g.IntN(10_000)
		texts = append(texts, fmt.Sprintf(`bucket_set { name: "b" update: true settings { history: %d } }`, 1+round/2%3))
		for range 3 {
			for range g.IntN(150) {
				texts = append(texts, fmt.Sprintf(`put { key: %s value: "%d" }`, key(), g.IntN(1000)))
			}
			ops := ""
			for range g.IntN(20) { // out of order, and often within the ranges
				ops += fmt.Sprintf("success { delete_range { key: %s } }", key())
			}
			for range 2 {
				ops += fmt.Sprintf("success { delete_range { key: %s range_end: %s } }", key(), key())
			}
			texts = append(texts, "txn {"+ops+"}")
		}
		must(t, errors.Join(whole.applyTexts(texts...), split.applyTexts(texts...)))
		if !slices.Equal(got.written, want.written) || got.open != 0 {
			t.Fatalf("round %d: %d rows differ from %d, or %d iterators are open", round, len(got.written), len(want.written), got.open)
		}
		texts, got.written, want.written = nil, nil, nil
	}
}

func TestLargeDeleteScansHeads(t *testing.T) {
	const keys = 1000
	f, s := rowsFixture(t)
	f.putMany(keys, "/b/%04d", nil, 0)
	f.putMany(keys/2, "/b/%04d", nil, 0) // only these have a head
	s.lookups, s.steps = 0, 0
	must(t, f.applyTexts(deleteBucketKeys))
	if s.lookups > keys/10 || s.steps > keys {
		t.Errorf("%d lookups and %d steps", s.lookups, s.steps)
	}
	f.putMany(20, "/b/%04d", nil, 0)
	f.putMany(1, "/b/z%d", nil, 0)
	s.steps = 0
	must(t, f.applyTexts(deleteBucketKeys))
	if s.steps > keys/10 {
		t.Errorf("%d steps over the heads of keys that were deleted before", s.steps)
	}
}

func TestFailedScanOfHeadsFailsTheDelete(t *testing.T) {
	f, s := rowsFixture(t)
	f.putMany(100, "/b/%04d", nil, 0)
	f.putMany(100, "/b/%04d", nil, 0)
	s.failAt = s.steps + 50
	if err := f.applyTexts(deleteBucketKeys); !errors.Is(err, store.ErrClosed) || s.open != 0 {
		t.Errorf("%v, and %d iterators are open", err, s.open)
	}
}

func TestLargeDeleteReadsSmallValuesOnce(t *testing.T) {
	const keys = 200
	f, s := rowsFixture(t)
	f.limits.retention.CopyBytes = retentionCopyBytes
	f.limits.liveValueBytes = 0 // the cache of live keys would read each value by a lookup
	for i := range keys {
		f.applyTimed(putCommand(fmt.Sprintf("/b/%04d", i), fmt.Appendf(nil, "/b/%04d", i)))
	}
	s.lookups = 0
	must(t, f.applyTexts(deleteBucketKeys))
	if s.lookups > keys/4 {
		t.Errorf("%d lookups", s.lookups)
	}
	for i := range keys {
		value := fmt.Sprintf("%x", fmt.Sprintf("/b/%04d", i))
		if !slices.ContainsFunc(s.written, func(row string) bool { return strings.Contains(row, value) }) {
			t.Fatalf("value %d is not retained", i)
		}
	}
}
