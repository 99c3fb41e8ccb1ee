package changeset_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/kvorumtest"
	"github.com/kvorum/kvorum/tests/testseed"
)

// state maps keys to their values.
type state = map[string]string

// errInterrupted stops a plan between two of its transactions, as a signal would.
var errInterrupted = errors.New("interrupted")

// world is a real store, with a model of the keys that it should have.
type world struct {
	t         *testing.T
	c         *client.Client
	rng       *rand.Rand
	want      state
	history   []revision
	compacted int64
}

// revision is a transaction in the model.
type revision struct {
	number        int64
	before, after state
	written       map[string]bool
}

func newWorld(t *testing.T) *world {
	t.Helper()
	return &world{t: t, c: kvorumtest.Start(t).Client(), rng: testseed.New(t), want: state{}}
}

// record adds a revision to the model.
func (w *world) record(number int64, puts state, deletes []string) {
	r := revision{number: number, before: maps.Clone(w.want), written: map[string]bool{}}
	for key, value := range puts {
		w.want[key], r.written[key] = value, true
	}
	for _, key := range deletes {
		delete(w.want, key)
		r.written[key] = true
	}
	r.after = maps.Clone(w.want)
	w.history = append(w.history, r)
}

// write commits a transaction as another client would. The keys to delete must exist.
func (w *world) write(puts state, deletes ...string) {
	txn := w.c.Txn()
	for _, key := range slices.Sorted(maps.Keys(puts)) {
		txn.Then(client.Put(key, []byte(puts[key])))
	}
	for _, key := range deletes {
		txn.Then(client.Delete(key))
	}
	w.record(must.In(w.t).Get(txn.Commit(w.t.Context())).Revision, puts, deletes)
}

// fill creates keys in as few transactions as possible.
func (w *world) fill(prefix string, keys int) {
	for first := 0; first < keys; first += api.MaxTxnOps {
		puts := state{}
		for i := first; i < min(first+api.MaxTxnOps, keys); i++ {
			puts[fmt.Sprintf("%s%04d", prefix, i)] = fmt.Sprint(w.rng.Int())
		}
		w.write(puts)
	}
}

// deletePrefix deletes any number of keys in one revision.
func (w *world) deletePrefix(prefix string) {
	res := must.In(w.t).Get(w.c.Txn().Then(client.DeleteRange(client.Prefix(prefix))).Commit(w.t.Context()))
	w.record(res.Revision, nil, w.keysBelow(prefix))
}

func (w *world) keysBelow(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.want)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// compact compacts the history up to the newest revision of the model.
func (w *world) compact() {
	if newest := w.history[len(w.history)-1].number; newest > w.compacted {
		must.In(w.t).Get(w.c.Compact(w.t.Context(), newest, false))
		w.compacted = newest
	}
}

// heartbeat writes a key with a TTL concurrently. The function that it returns waits for the write.
func (w *world) heartbeat(key string) (wait func()) {
	done := make(chan error, 1)
	go func() { done <- must.Err(w.c.Put(w.t.Context(), key, nil, client.WithTTL(time.Hour))) }()
	return func() { must.OK(w.t, <-done) }
}

// check compares the permanent keys of the store with the model.
func (w *world) check() {
	w.t.Helper()
	got := state{}
	for kv, err := range w.c.List(w.t.Context(), client.All()) {
		must.OK(w.t, err)
		if !kv.Ephemeral() {
			got[kv.Key] = string(kv.Value)
		}
	}
	must.DeepEqual(w.t, got, w.want)
}

func (w *world) oneIn(n int) bool { return w.rng.IntN(n) == 0 }

func TestMoveThereAndBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.write(state{"/a": "beside the prefix", "/ab/0001": "in a similar prefix"})
	w.fill("/a/", api.MaxTxnOps+w.rng.IntN(api.MaxTxnOps))
	w.write(state{"/b/0003": w.want["/a/0003"]}) // a target that has its value already
	for range 3 {
		w.moveUntilDone("/a/", "/b/")
		w.moveUntilDone("/b/", "/a/")
	}
	must.In(t).Get(w.c.Get(t.Context(), "/a/heartbeat"))
	must.In(t).Get(w.c.Get(t.Context(), "/b/heartbeat"))
}

// moveUntilDone repeats a move that is disturbed and interrupted, and checks all keys after each attempt.
func (w *world) moveUntilDone(source, target string) {
	ctx := w.t.Context()
	for finished := false; !finished; {
		plan := must.In(w.t).Get(changeset.Transfer{Source: source, Target: target, Prefix: true, Move: true, Force: true}.Plan(ctx, w.c))
		wait := w.heartbeat(source + "heartbeat")
		pending := w.keysBelow(source)
		disturbed := w.disturbMove(source, target)
		err := plan.Commit(ctx, w.c, true, func(number int64, changes []changeset.Change) error {
			puts, moved := state{}, pending[:len(changes)]
			for _, key := range moved {
				value, exists := w.want[key]
				must.Equal(w.t, exists, true) // a deleted source must not come back under the new name
				puts[target+strings.TrimPrefix(key, source)] = value
			}
			w.record(number, puts, moved)
			pending = pending[len(changes):]
			if w.oneIn(4) {
				return errInterrupted
			}
			if len(pending) > 0 && w.disturbMove(source, target) {
				disturbed = true
			}
			return nil
		})
		wait()
		expected := errors.Is(err, errInterrupted) || (disturbed && errors.Is(err, client.ErrCompareFailed))
		if !expected {
			must.OK(w.t, err)
		}
		finished = err == nil
		w.check()
	}
	must.Equal(w.t, len(w.keysBelow(source)), 0)
}

// disturbMove may compact the history, or write a key of a move. It reports whether it has written.
func (w *world) disturbMove(source, target string) bool {
	sources := w.keysBelow(source)
	if len(sources) == 0 {
		return false
	}
	key := sources[w.rng.IntN(len(sources))]
	switch w.rng.IntN(12) {
	case 0:
		w.write(state{key: fmt.Sprint(w.rng.Int())})
	case 1:
		w.write(nil, key)
	case 2:
		w.write(state{key + "+": "added"})
	case 3:
		w.write(state{target + strings.TrimPrefix(key, source): "somebody else's"})
	case 4:
		w.compact()
		return false
	default:
		return false
	}
	return true
}

func TestUndoOfAnyRevision(t *testing.T) {
	t.Parallel()
	for name, retained := range map[string]bool{"history only": false, "with retained versions": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			if retained {
				must.OK(t, w.c.Retain(t.Context(), "/u/", 1000, 0))
			}
			w.writeRandomly()
			for step := range 60 {
				switch {
				case step%25 == 10:
					w.fill("/u/many/", api.MaxTxnOps+1+w.rng.IntN(api.MaxTxnOps))
					w.deletePrefix("/u/many/")
					w.undoUntilDone(len(w.history)-1, retained)
				case step%25 == 20:
					w.compact()
				case w.oneIn(2):
					w.writeRandomly()
				case w.oneIn(3):
					w.undoUntilDone(w.rng.IntN(len(w.history)), retained)
				default: // recent revisions are more likely to succeed
					w.undoUntilDone(max(0, len(w.history)-1-w.rng.IntN(3)), retained)
				}
			}
		})
	}
}

// writeRandomly changes up to three of a few keys. It has few values, so keys often return to an earlier one.
func (w *world) writeRandomly() {
	puts, deletes := state{}, []string(nil)
	for _, i := range w.rng.Perm(8)[:1+w.rng.IntN(3)] {
		key := fmt.Sprint("/u/", i)
		if _, exists := w.want[key]; exists && w.oneIn(3) {
			deletes = append(deletes, key)
		} else {
			puts[key] = fmt.Sprint(w.rng.IntN(3))
		}
	}
	w.write(puts, deletes...)
}

// agree reports whether a key has the same value in two states, or is in neither.
func agree(a, b state, key string) bool {
	first, inFirst := a[key]
	second, inSecond := b[key]
	return first == second && inFirst == inSecond
}

// expectUndo returns the keys that the undo of an entry of the history must restore, or the kind of its error.
func (w *world) expectUndo(entry int, retained, resume bool) (keys []string, kind api.Kind) {
	r := w.history[entry]
	if r.number <= w.compacted && !retained {
		return nil, api.KindCompacted
	}
	changed := slices.DeleteFunc(slices.Sorted(maps.Keys(r.written)), func(key string) bool { return agree(r.before, r.after, key) })
	for _, key := range changed {
		if !slices.ContainsFunc(w.history[entry+1:], func(later revision) bool { return later.written[key] }) {
			keys = append(keys, key)
		} else if !resume || !agree(w.want, r.before, key) {
			return nil, api.KindCompareFailed
		}
	}
	return keys, ""
}

// undoUntilDone undoes an entry of the history, and repeats that after an interruption.
func (w *world) undoUntilDone(entry int, retained bool) {
	ctx, r := w.t.Context(), w.history[entry]
	for resume := false; ; resume = true {
		wait := w.heartbeat("/u/many/0050-heartbeat")
		pending, kind := w.expectUndo(entry, retained, resume)
		var plan changeset.Plan
		var err error
		undo := changeset.Undo{Span: client.Prefix("/u/"), Revision: r.number, Resume: resume, Skipped: new(int)}
		for change, failure := range undo.Changes(ctx, w.c) {
			if err = failure; err == nil {
				plan.Changes = append(plan.Changes, change)
			}
		}
		wait()
		must.Equal(w.t, api.KindOf(err), kind)
		must.Equal(w.t, len(plan.Changes), len(pending))
		if len(pending) > 0 && w.oneIn(5) { // another client is faster
			w.write(state{pending[0]: "faster"})
			kind = api.KindCompareFailed
		}
		if err == nil {
			err = plan.Commit(ctx, w.c, true, func(number int64, changes []changeset.Change) error {
				w.recordUndo(number, r, pending[:len(changes)])
				if pending = pending[len(changes):]; len(pending) > 0 {
					return errInterrupted
				}
				return nil
			})
		}
		w.check()
		if !errors.Is(err, errInterrupted) {
			must.Equal(w.t, api.KindOf(err), kind)
			return
		}
	}
}

// recordUndo adds a revision that gives keys the state that they had before r.
func (w *world) recordUndo(number int64, r revision, keys []string) {
	puts, deletes := state{}, []string(nil)
	for _, key := range keys {
		if value, existed := r.before[key]; existed {
			puts[key] = value
		} else {
			deletes = append(deletes, key)
		}
	}
	w.record(number, puts, deletes)
}

// An undo reads a revision in batches. A conflict in the last batch must stop it before its first change.
func TestUndoChecksAllBatchesFirst(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const keys = 1100
	w.fill("/u/", keys)
	original := maps.Clone(w.want)
	w.deletePrefix("/u/")
	undo := changeset.Undo{Span: client.All(), Revision: w.history[len(w.history)-1].number, Skipped: new(int)}
	w.write(state{"/u/1099": "later"})
	done, err := changeset.CommitInParts(t.Context(), w.c, undo.Changes(t.Context(), w.c))
	must.Equal(t, api.KindOf(err), api.KindCompareFailed)
	must.Equal(t, done, 0)

	w.write(state{"/u/1099": original["/u/1099"]})
	done, err = changeset.CommitInParts(t.Context(), w.c, undo.Changes(t.Context(), w.c))
	must.Equal(t, errors.Is(err, changeset.ErrAlreadyRestored), true)
	must.Equal(t, done, 0)

	undo.Resume = true
	must.Equal(t, must.In(t).Get(changeset.CommitInParts(t.Context(), w.c, undo.Changes(t.Context(), w.c))), keys-1)
	w.want = original
	w.check()
}

// A move only deletes a source whose target has its value, so the target must still be there.
func TestMoveComparesATargetThatItDoesNotWrite(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.write(state{"/a": "same", "/b": "same"})
	plan := must.In(t).Get(changeset.Transfer{Source: "/a", Target: "/b", Move: true}.Plan(t.Context(), w.c))
	w.write(nil, "/b")
	err := plan.Commit(t.Context(), w.c, false, func(int64, []changeset.Change) error { return nil })
	must.Equal(t, api.KindOf(err), api.KindCompareFailed)
	w.check()
}
