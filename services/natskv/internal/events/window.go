// Package events keeps the newest changes of watched buckets, once for all watches, and wakes those
// that they concern. A watch has only a position in this window. If it falls out of it, it reads the
// store instead, so a slow watch costs no memory and delays nobody.
package events

import (
	"slices"
	"strings"
	"sync"

	"github.com/kvorum/kvorum/internal/keys/keypattern"
	"github.com/kvorum/kvorum/internal/protocol/eventwindow"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// entryBytes is the overhead charged for each entry.
const entryBytes = 512

// Window may be used from any goroutine.
type Window struct {
	revision func() int64  // that the node has applied
	purged   func() int64  // values of earlier revisions must be read from the store
	wanted   chan struct{} // there is a first subscription

	mu        sync.Mutex
	following bool
	// entries has all changes of watched buckets after its From, up to through.
	entries  eventwindow.Window[*entry]
	through  api.Position
	buckets  map[string]int                    // how many subscriptions each has
	byPrefix map[string]map[*Subscription]bool // by Filter.Prefix
}

type entry struct {
	*kvpb.Event
	jsapi.Entry
	key string
}

// GetLast implements eventwindow.Event. Readers have the position of an entry, never the end of its revision.
func (e *entry) GetLast() bool { return false }

func (e *entry) size() int { return entryBytes + len(e.key) + len(e.Subject) + e.Kv.DataBytes() }

// New returns a window of a size. It gets events while Follow runs.
func New(bytesMax int, revision, purged func() int64) *Window {
	return &Window{
		entries:  eventwindow.New[*entry](eventwindow.Limits{Bytes: bytesMax}, api.Position{}),
		revision: revision, purged: purged, wanted: make(chan struct{}, 1),
		buckets: map[string]int{}, byPrefix: map[string]map[*Subscription]bool{},
	}
}

// Subscription is one watch's view of the window.
type Subscription struct {
	window   *Window
	bucket   string
	filters  []keymap.Filter
	patterns *keypattern.Set
	key, end []byte // a range with all keys of the filters
	wake     func()

	// Guarded by the window's mutex.
	idle bool         // it has read all that concerns it
	skip api.Position // nothing up to here is left for it
}

// Subscribe has the window keep a bucket's changes after the revision that the node has applied
// now. wake is called when Read has something new; it must not block.
func (w *Window) Subscribe(bucket string, filters []keymap.Filter, wake func()) *Subscription {
	s := &Subscription{window: w, bucket: bucket, filters: filters, patterns: keymap.Patterns(filters...), wake: wake}
	s.key, s.end = keymap.All(bucket).Range()
	if len(filters) == 1 {
		s.key, s.end = filters[0].Range()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.following {
		w.following, w.through = true, api.End(w.revision())
		w.entries.Reset(w.through)
		w.wanted <- struct{}{}
	}
	w.buckets[bucket]++
	for _, f := range filters {
		if w.byPrefix[f.Prefix] == nil {
			w.byPrefix[f.Prefix] = map[*Subscription]bool{}
		}
		w.byPrefix[f.Prefix][s] = true
	}
	return s
}

// Close must be called once.
func (s *Subscription) Close() {
	w := s.window
	w.mu.Lock()
	defer w.mu.Unlock()
	w.buckets[s.bucket]--
	if w.buckets[s.bucket] == 0 {
		delete(w.buckets, s.bucket)
	}
	for _, f := range s.filters {
		delete(w.byPrefix[f.Prefix], s)
		if len(w.byPrefix[f.Prefix]) == 0 {
			delete(w.byPrefix, f.Prefix)
		}
	}
}

func (s *Subscription) matches(key string) bool { return s.patterns.Match(key) }

// Read fills into, up to its capacity, with the entries after a position. That must not precede the
// revision at Subscribe, nor the position of an earlier call. If behind is set, the window no longer
// has them, and the store must be asked for what follows from.
func (s *Subscription) Read(after api.Position, into []*jsapi.Entry) (entries []*jsapi.Entry, from api.Position, behind bool) {
	w := s.window
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.skip.After(after) {
		after = s.skip
	}
	entries = into[:0]
	if s.idle {
		return entries, after, false
	}
	if w.entries.From().After(after) {
		return entries, after, true
	}
	for e := range w.entries.After(after, s.key, s.end) {
		if len(entries) == cap(entries) {
			break
		}
		if s.matches(e.key) {
			entries = append(entries, &e.Entry)
		}
	}
	purged := w.purged()
	if slices.ContainsFunc(entries, func(e *jsapi.Entry) bool { return e.Position.Revision < purged && len(e.Value) > 0 }) {
		clear(entries)
		return entries[:0], after, true
	}
	s.idle = len(entries) == 0
	return entries, after, false
}

// add takes the next events of the store. It reports false, and empties the window, if nobody
// subscribes any more.
func (w *Window) add(events []*kvpb.Event, through api.Position) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.buckets) == 0 {
		w.following = false
		w.entries.Reset(through)
		return false
	}
	for _, event := range events {
		bucket := api.BucketOf(event.GetKv().GetKey())
		if w.buckets[string(bucket)] == 0 {
			continue
		}
		e := &entry{event, jsapi.EntryOf(string(bucket), event), string(event.Kv.Key)}
		w.notify(e.key)
		w.entries.Add(e, e.size())
		w.through = e.Position
	}
	w.through = through
	w.entries.Trim(nil)
	return true
}

// notify wakes the idle subscriptions to a key, whose change comes next.
func (w *Window) notify(key string) {
	for end := 1; ; {
		slash := strings.IndexByte(key[end:], '/')
		end += slash + 1
		if slash < 0 {
			end = len(key)
		}
		for s := range w.byPrefix[key[:end]] {
			if s.idle && s.matches(key) {
				w.activate(s)
			}
		}
		if end == len(key) {
			return
		}
	}
}

func (w *Window) activate(s *Subscription) {
	s.idle, s.skip = false, w.through
	s.wake()
}

// skipTo continues after a gap in the events, which all subscriptions must read from the store.
func (w *Window) skipTo(p api.Position) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, subscriptions := range w.byPrefix {
		for s := range subscriptions {
			if s.idle {
				w.activate(s)
			}
		}
	}
	w.through = p
	w.entries.Reset(p)
}
