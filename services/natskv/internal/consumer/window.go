package consumer

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/eventwindow"
	"github.com/kvorum/kvorum/internal/protocol/keypattern"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The files window*.go keep the newest changes of watched buckets in a window that all watches share, and wake the watches that a
// change matches. A watch has only a position in the window. If the window drops entries that a watch has not read, the watch
// reads the store instead, so a slow watch delays nobody.
//
// A new watch begins with a read of the store. So the window keeps only the changes that some watch has
// yet to read, and is almost empty while all keep up.

const (
	// windowEntryBytes is the overhead charged for each entry.
	windowEntryBytes = 512
	// Finding the entries that all subscriptions have read requires visiting every subscription. So Window.sweep runs only after
	// windowSweepBytes of new entries, or when the first page of events arrives after windowSweepInterval.
	windowSweepBytes    = 512 << 10
	windowSweepInterval = time.Second
)

// Window holds the newest changes of the watched buckets. It may be used from any goroutine.
type Window struct {
	revision func() int64  // returns the revision that the node has applied
	purged   func() int64  // returns the revision before which values may be purged, and must be read from the store
	wanted   chan struct{} // tells Follow that there is a first subscription

	mu        sync.Mutex
	following bool
	// entries has all changes of watched buckets after entries.From(), up to the position through.
	entries  eventwindow.Window[*windowEntry]
	through  api.Position
	buckets  map[string]int                    // the number of subscriptions of each bucket
	byPrefix map[string]map[*Subscription]bool // by Filter.Prefix

	sweptAt    time.Time
	addedBytes int // the bytes added since sweptAt
}

type windowEntry struct {
	*kvpb.Event
	jsapi.Entry
	key string
}

// GetLast implements eventwindow.Event. It is always false, because readers keep the position of an entry, not the end of its
// revision.
func (e *windowEntry) GetLast() bool { return false }

func (e *windowEntry) size() int {
	return windowEntryBytes + len(e.key) + len(e.Subject) + e.Kv.DataBytes()
}

// NewWindow returns a window that holds up to bytesMax. It receives events while Follow runs.
func NewWindow(bytesMax int, revision, purged func() int64) *Window {
	return &Window{
		entries:  eventwindow.New[*windowEntry](eventwindow.Limits{Bytes: bytesMax}, api.Position{}),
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
	idle bool         // the subscription has read all entries that match its filters
	skip api.Position // the subscription has no unread entry at or before this position
	// needs is the position after which the window keeps entries for the subscription, unless it is idle. If needs is before the
	// start of the window, no entries are kept for it.
	needs api.Position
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
	s.needs = w.through
	w.buckets[bucket]++
	for _, f := range filters {
		if w.byPrefix[f.Prefix] == nil {
			w.byPrefix[f.Prefix] = map[*Subscription]bool{}
		}
		w.byPrefix[f.Prefix][s] = true
	}
	return s
}

// Close ends the subscription. It must be called exactly once.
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

// Retain must be called before a read of the store's newest state after which the reader will continue in the window. The window
// then keeps the entries from now on for this subscription, and no longer the earlier ones.
func (s *Subscription) Retain() {
	s.window.mu.Lock()
	defer s.window.mu.Unlock()
	s.needs = s.window.through
}

// Release tells the window to keep no entries for this subscription, because the reader will read the store before it continues
// here.
func (s *Subscription) Release() {
	s.window.mu.Lock()
	defer s.window.mu.Unlock()
	s.needs = api.Position{}
}

func (s *Subscription) matches(key string) bool { return s.patterns.Match(key) }

// Read copies the matching entries after the position after to the slice into, up to its capacity. after must not precede the
// node's revision at Subscribe, nor the position passed to an earlier call. The result from is after, advanced past entries that
// do not match. If behind is true, the window cannot supply the entries, and the caller must read the entries that follow from in
// the store.
func (s *Subscription) Read(after api.Position, into []*jsapi.Entry) (entries []*jsapi.Entry, from api.Position, behind bool) {
	w := s.window
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.skip.After(after) {
		after = s.skip
	}
	entries, s.needs = into[:0], after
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

// add appends the next events of the store. It reports false, and empties the window, if there is no subscription any more.
func (w *Window) add(events []*kvpb.Event, through api.Position) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.buckets) == 0 {
		w.following = false
		w.entries.Reset(through)
		return false
	}
	if w.addedBytes >= windowSweepBytes || (w.entries.Len() > 0 && time.Since(w.sweptAt) >= windowSweepInterval) {
		w.sweep()
	}
	for _, event := range events {
		bucket := api.BucketOf(event.GetKv().GetKey())
		if w.buckets[string(bucket)] == 0 {
			continue
		}
		e := &windowEntry{event, jsapi.EntryOf(string(bucket), event), string(event.Kv.Key)}
		w.notify(e.key)
		w.entries.Add(e, e.size())
		w.through, w.addedBytes = e.Position, w.addedBytes+e.size()
	}
	w.through = through
	w.entries.Trim(nil)
	return true
}

// sweep drops the entries that no subscription needs.
func (w *Window) sweep() {
	needed := w.through
	for _, subscriptions := range w.byPrefix {
		for s := range subscriptions {
			if !s.idle && needed.After(s.needs) && !w.entries.From().After(s.needs) {
				needed = s.needs
			}
		}
	}
	if needed == w.through {
		w.entries.Reset(needed)
	}
	w.entries.DropThrough(needed)
	w.sweptAt, w.addedBytes = time.Now(), 0
}

// notify wakes the idle subscriptions that match a key. It is called just before the key's change is added.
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
	s.idle, s.skip, s.needs = false, w.through, w.through
	s.wake()
}

// skipTo moves the window to a position after a gap in the events. All subscriptions must read the gap from the store.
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
