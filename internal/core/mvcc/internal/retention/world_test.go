package retention

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// world is a minimal state machine around a Writer. It has the rows in a store, and the whole history of the keys in
// memory. It implements liveSource.
type world struct {
	t      *testing.T
	limits WriteLimits
	state  store.State
	view   store.View // as of the last entry
	rules  *Rules     // as read from view

	history   map[string][]change // oldest first
	revision  int64
	now       int64
	index     uint64
	discarded store.TS // reading a value as of an earlier TS fails the test
	accounted int64    // the sum of Writer.Account

	// These describe the current entry.
	w    *Writer
	ts   store.TS
	next int // the number of the next command
	muts []store.Mutation
}

type change struct {
	Version
	ts store.TS
}

func newWorld(t *testing.T, limits WriteLimits) *world {
	s := &world{t: t, limits: limits, state: memstore.New(nil).State(), history: map[string][]change{}, revision: 1, now: 1e18}
	s.reopen()
	return s
}

func (s *world) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *world) open(ts store.TS) store.View {
	view, err := s.state.Read(ts)
	s.must(err)
	s.t.Cleanup(view.Close)
	return view
}

// reopen reads the rules from their rows, so that whatever a Writer has failed to store is lost.
func (s *world) reopen() {
	var err error
	s.view = s.open(store.EndOf(s.index))
	s.rules, err = ReadRules(s.view)
	s.must(err)
}

func (s *world) reader() *Reader { return newReader(s.view, s.rules, s) }

// command runs fn as the next command of the current entry, or of a new one.
func (s *world) command(fn func(w *Writer)) {
	if s.w == nil {
		s.index++
		s.next = 0
		s.w = newWriter(s.view, s.rules, s, s.limits, func(byte, []byte, ...int64) {})
		s.w.ExpireEarlierMarkers, s.w.OwnedPuts = true, true
		s.w.Account = func(_ []byte, bytes int64) { s.accounted += bytes }
	}
	s.ts = store.At(s.index, s.next)
	s.next++
	s.w.Begin(s.ts, s.now)
	fn(s.w)
	s.muts = s.w.EndCommand(s.muts)
}

// endEntry stores the current entry, if there is one, and discards all history that no rule holds.
func (s *world) endEntry() {
	if s.w == nil {
		return
	}
	s.muts = s.w.EndEntry(s.index, s.muts)
	s.w = nil
	s.flush()
	s.reopen()
	s.discarded = max(s.discarded, earliest(store.EndOf(s.index), s.rules.Hold()))
}

func (s *world) flush() {
	written := map[string]bool{}
	for _, m := range s.muts {
		id := fmt.Sprintf("%q at %d", m.Key, m.TS)
		if written[id] {
			s.t.Fatalf("row %s is written twice", id)
		}
		written[id] = true
	}
	s.must(s.state.Write(s.muts))
	s.muts = nil
}

// sweep does all work that is due.
func (s *world) sweep() {
	s.endEntry()
	for steps := 0; s.rules.Due(s.now, false); steps++ {
		if steps > 5000 {
			s.t.Fatal("the sweeps do not end")
		}
		s.command(func(w *Writer) { s.must(w.Sweep(false, 0)) })
		s.endEntry()
	}
}

// change adds a put to the history, or a delete if value is nil. The caller has raised the revision.
func (s *world) change(key string, value []byte, sub int) *Version {
	v := Version{Key: []byte(key), Mod: s.revision, Sub: int64(sub), Create: s.revision, Version: 1, Time: s.now, Value: value, Size: int64(len(value))}
	old := s.liveAt(key, s.ts)
	if old != nil {
		v.Create, v.Version = old.Create, old.Version+1
	}
	if value == nil {
		v.Deleted, v.Version = true, 0
	}
	s.history[key] = append(s.history[key], change{v, s.ts})
	return &v
}

func (s *world) liveAt(key string, ts store.TS) *Version {
	for _, c := range slices.Backward(s.history[key]) {
		if c.ts > ts {
			continue
		}
		if c.Deleted {
			return nil
		}
		return &c.Version
	}
	return nil
}

// liveKeys returns the keys of a range that exist, in order.
func (s *world) liveKeys(keys keyspace.Range) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.history)), func(key string) bool {
		return !keys.Contains([]byte(key)) || s.liveAt(key, s.ts) == nil
	})
}

// withoutLargeValue returns a record as the state machine does.
func withoutLargeValue(v *Version) *Version {
	if v != nil && v.Size > InlineBytes {
		v.Value = nil
	}
	return v
}

func (s *world) Get(key []byte) (*Version, error) {
	return withoutLargeValue(s.liveAt(string(key), s.ts)), nil
}

func (s *world) Replaced(key []byte, _ bool) (*Version, error) {
	return withoutLargeValue(s.liveAt(string(key), s.ts-1)), nil
}

func (s *world) Scan(key, end []byte, fn func(*Version) (bool, error)) error {
	for _, k := range s.liveKeys(keyspace.Of(key, end)) {
		more, err := fn(withoutLargeValue(s.liveAt(k, s.ts)))
		if err != nil || !more {
			return err
		}
	}
	return nil
}

func (s *world) Count(key, end []byte) (int64, error) {
	return int64(len(s.liveKeys(keyspace.Of(key, end)))), nil
}

func (s *world) Value(key []byte, at store.TS) ([]byte, error) {
	if at == 0 {
		at = s.ts
	} else if at < s.discarded {
		return nil, fmt.Errorf("the value of %s as of %d has been discarded, up to %d", key, at, s.discarded)
	}
	return s.liveAt(string(key), at).Value, nil
}

func (s *world) Check() error { return nil }
