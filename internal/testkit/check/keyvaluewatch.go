package check

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
)

// KeyValueWatch is what a watch of the NATS KeyValue API delivered.
type KeyValueWatch struct {
	Name string
	// Matches reports the native keys that it watches.
	Matches func(key string) bool `json:"-"`
	Asked   int64
	Entries []KeyValueEntry
	// Initialized is when the end of the initial values was delivered, after Initial entries.
	// It is 0 if that did not happen, or if the consumer may have been recreated before: clients
	// then end the initial values early.
	Initialized int64
	Initial     int
	// Ended: it had time to catch up with a healthy cluster after the last write.
	Ended bool
}

// KeyValueEntry is one delivery of a KeyValueWatch.
type KeyValueEntry struct {
	At       int64
	Key      string // the native key
	Value    []byte
	Revision int64
	Deleted  bool // or purged
}

// KeyValueWatches checks watches of a bucket whose history depth is depth:
//   - Each entry is a committed change of a watched key.
//   - Revisions never decrease. Only the latest revision may be delivered again.
//   - The initial values are no older than any answer returned before the watch was requested.
//   - After a key's initial value, a change is skipped only if the bucket no longer had it:
//     it was purged, or depth later changes existed.
//   - A watch that was given time has the final state of every key.
func KeyValueWatches(h History, depth int, watches []KeyValueWatch) error {
	j := &entryJudge{changes: changesOf(h), depth: depth, start: max(1, h.Start.GetRevision()), answers: h.answers()}
	j.keys, j.end = slices.Sorted(maps.Keys(j.changes)), j.start
	if n := len(h.Events); n > 0 {
		j.end = h.Events[n-1].Kv.ModRevision
	}
	for i := range h.Ops {
		if revision, ok := revisionOf(h.Ops[i].Response); ok && !weak(h.Ops[i].Request) {
			if made, _ := changed(h.Ops[i].Response); made {
				revision--
			}
			j.calls = append(j.calls, observation{h.Ops[i].Call, revision})
		}
	}
	slices.SortFunc(j.calls, func(a, b observation) int { return cmp.Compare(a.at, b.at) })
	for i := range watches {
		if err := j.watch(&watches[i]); err != nil {
			return fmt.Errorf("KeyValue watch %s: %w", watches[i].Name, err)
		}
	}
	return nil
}

type entryJudge struct {
	changes    keyChanges
	keys       []string
	depth      int
	start, end int64
	// The revisions of answers by the time of their return, and those that linearizable requests
	// found by the time of their call.
	answers, calls []observation
}

// floor is a revision that the store had reached before a time.
func (j *entryJudge) floor(at int64) int64 {
	floor := j.start
	for _, o := range j.answers {
		if o.at < at {
			floor = max(floor, o.revision)
		}
	}
	return floor
}

// ceiling is a revision that the store had not passed at a time.
func (j *entryJudge) ceiling(at int64) int64 {
	ceiling := j.end
	for _, o := range j.calls[sort.Search(len(j.calls), func(i int) bool { return j.calls[i].at > at }):] {
		ceiling = min(ceiling, o.revision)
	}
	return ceiling
}

func (j *entryJudge) watch(w *KeyValueWatch) error {
	view := map[string]KeyValueEntry{}
	var newest int64
	complete := j.end // changes after this revision cannot be part of the initial values
	if w.Initialized != 0 {
		complete = j.ceiling(w.Initialized)
	}
	for i := 0; ; i++ {
		if w.Initialized != 0 && i == w.Initial {
			if err := j.current(w, view, j.floor(w.Asked)); err != nil {
				return fmt.Errorf("stale initial values: %w", err)
			}
		}
		if i == len(w.Entries) {
			break
		}
		e := w.Entries[i]
		err := j.committed(w, e)
		switch previous, known := view[e.Key]; {
		case err != nil:
		case e.Revision < newest:
			err = fmt.Errorf("it follows revision %d", newest)
		case known:
			err = j.skipped(e, max(previous.Revision, j.start))
		default:
			err = j.skipped(e, complete)
		}
		if err != nil {
			return fmt.Errorf("entry %d, of %q at revision %d, at %s s: %w", i, e.Key, e.Revision, seconds(e.At), err)
		}
		view[e.Key], newest = e, e.Revision
	}
	if w.Ended {
		if err := j.current(w, view, j.end); err != nil {
			return fmt.Errorf("at the end: %w", err)
		}
	}
	return nil
}

// committed checks that an entry is a change of the history.
func (j *entryJudge) committed(w *KeyValueWatch, e KeyValueEntry) error {
	last := j.changes.last(e.Key, e.Revision)
	switch {
	case !w.Matches(e.Key):
		return errors.New("the key is not watched")
	case last == nil && e.Revision <= j.start:
		return nil // from before the history
	case last.GetKv().GetModRevision() != e.Revision:
		return errors.New("that revision did not change the key")
	case absent(last) != e.Deleted, !bytes.Equal(last.Kv.Value, e.Value):
		return fmt.Errorf("it has deleted = %t and the value %.40q, but the change was %s", e.Deleted, e.Value, showEvent(last))
	}
	return nil
}

// skipped checks that the bucket had dropped the changes of a key between a revision and an entry.
func (j *entryJudge) skipped(e KeyValueEntry, since int64) error {
	missed := j.changes.last(e.Key, e.Revision-1)
	if missed.GetKv().GetModRevision() <= since {
		return nil
	}
	_, later := j.changes.split(e.Key, missed.Kv.ModRevision)
	ceiling := j.ceiling(e.At)
	for i, change := range later {
		if change.Kv.ModRevision <= ceiling && (change.Purged || i+1 >= j.depth) {
			return nil
		}
	}
	return fmt.Errorf("%s was skipped", showEvent(missed))
}

// current checks that a view of the watched keys is no older than a revision.
func (j *entryJudge) current(w *KeyValueWatch, view map[string]KeyValueEntry, revision int64) error {
	for _, key := range j.keys {
		last := j.changes.last(key, revision)
		e, known := view[key]
		if !w.Matches(key) || last == nil || e.Revision >= last.Kv.ModRevision {
			continue
		}
		if _, later := j.changes.split(key, revision); !known && (absent(last) || slices.ContainsFunc(later, absent)) {
			continue // initial values may leave out deleted keys
		}
		return fmt.Errorf("it has %q at revision %d, but not %s", key, e.Revision, showEvent(last))
	}
	return nil
}
