package consumer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/internal/protocol/natskv/keymap"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// reader reads only when it was woken, and asks the store when it is behind.
type reader struct {
	*Subscription
	start, after api.Position
	got          []api.Position
	woken        bool
}

type store []*kvpb.Event

func (s store) after(p api.Position, r *reader) (all []api.Position) {
	for _, e := range s {
		if at := (api.Position{Revision: e.Kv.ModRevision, Sub: e.Sub}); at.After(p) && r.matches(string(e.Kv.Key)) {
			all = append(all, at)
		}
	}
	return all
}

func (r *reader) step(s store, revision int64) (behind bool) {
	entries, from, behind := r.Read(r.after, make([]*jsapi.Entry, 2))
	r.after, r.woken = from, behind || len(entries) > 0
	if behind {
		r.got, r.after = append(r.got, s.after(from, r)...), api.End(revision)
	}
	for _, e := range entries {
		r.got, r.after = append(r.got, e.Position), e.Position
	}
	return behind
}

func TestEveryReaderGetsItsEventsOnce(t *testing.T) {
	keys := []string{"/b/a", "/b/a/", "/b/a/x", "/b/a/y", "/b/c", "/b/", "/other/a", "/b", "x"}
	subjects := []string{"$KV.b.>", "$KV.b.a", "$KV.b.a.*", "$KV.b.*.x", "$KV.b.never", "$KV.other.>"}
	fellBehind := 0
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var s store
		var revision int64
		var readers []*reader
		fed := 0 // the window lags behind the store
		w := NewWindow(8*windowEntryBytes, func() int64 { return revision }, func() int64 { return 0 })
		feed := func(n int) {
			if n > 0 && len(readers) > 0 {
				last := s[fed+n-1]
				w.add(s[fed:fed+n], api.Position{Revision: last.Kv.ModRevision, Sub: last.Sub})
			}
			fed += n
		}
		for range 300 {
			switch n := random.IntN(100); {
			case n < 3:
				if len(readers) == 0 {
					fed = len(s)
				}
				subject := subjects[random.IntN(len(subjects))]
				bucket, _, _ := keymap.Split(subject)
				filter, _ := keymap.ParseFilter(bucket, subject)
				r := &reader{start: api.End(revision), after: api.End(revision), woken: true}
				r.Subscription = w.Subscribe(bucket, []keymap.Filter{filter}, func() { r.woken = true })
				readers = append(readers, r)
			case n < 4 && len(readers) > 0:
				w.skipTo(api.End(revision))
				fed = len(s)
			case n < 12:
				w.sweep()
			case n < 35:
				revision++
				for sub := range 1 + random.Int64N(3) {
					s = append(s, &kvpb.Event{Sub: sub, Kv: &kvpb.KeyValue{Key: []byte(keys[random.IntN(len(keys))]), ModRevision: revision}})
				}
			case n < 60:
				feed(random.IntN(len(s) - fed + 1))
			case len(readers) > 0:
				if r := readers[random.IntN(len(readers))]; r.woken && r.step(s, revision) {
					fellBehind++
				}
			}
			if w.entries.Bytes() > 8*windowEntryBytes {
				t.Fatalf("seed %d: the window has %d bytes", seed, w.entries.Bytes())
			}
		}
		feed(len(s) - fed)
		for _, r := range readers {
			for r.woken {
				r.step(s, revision)
			}
			if want := s.after(r.start, r); !slices.Equal(r.got, want) {
				t.Fatalf("seed %d, %v:\ngot  %s\nwant %s", seed, r.filters, fmt.Sprint(r.got), fmt.Sprint(want))
			}
			r.Close()
		}
		if len(w.byPrefix)+len(w.buckets) > 0 || w.add(nil, api.End(revision)) {
			t.Fatalf("seed %d: subscriptions are left", seed)
		}
	}
	if fellBehind == 0 {
		t.Fatal("no reader fell behind")
	}
}

func TestSlowReaderGetsNoPurgedValue(t *testing.T) {
	var purged int64
	w := NewWindow(1<<20, func() int64 { return 1 }, func() int64 { return purged })
	s := w.Subscribe("b", []keymap.Filter{keymap.All("b")}, func() {})
	w.add([]*kvpb.Event{{Kv: &kvpb.KeyValue{Key: []byte("/b/a"), Value: []byte("secret"), ModRevision: 2}}}, api.End(2))
	for purged = range 4 {
		entries, _, behind := s.Read(api.End(1), make([]*jsapi.Entry, 1))
		if behind != (purged > 2) || behind != (len(entries) == 0) {
			t.Errorf("purged before revision %d: %d entries, behind: %v", purged, len(entries), behind)
		}
	}
}

func TestWindowKeepsOnlyWhatIsUnread(t *testing.T) {
	const valueBytes, bytesMax = 16 << 10, 8 << 20
	revision := int64(1)
	w := NewWindow(bytesMax, func() int64 { return revision }, func() int64 { return 0 })
	subscribe := func() *reader {
		return &reader{Subscription: w.Subscribe("b", []keymap.Filter{keymap.All("b")}, func() {}), after: api.End(revision)}
	}
	catchUp := func(r *reader) {
		t.Helper()
		for r.woken = true; r.woken; {
			if r.step(nil, revision) {
				t.Fatalf("at revision %d, a reader must ask the store", revision)
			}
		}
	}
	fast, value := subscribe(), make([]byte, valueBytes)
	write := func(bytes int) {
		for range bytes / valueBytes {
			revision++
			w.add([]*kvpb.Event{{Kv: &kvpb.KeyValue{Key: []byte("/b/a"), Value: value, ModRevision: revision}}}, api.End(revision))
			catchUp(fast)
		}
	}
	expectAtMost := func(when string, bytes int) {
		t.Helper()
		if w.entries.Bytes() > bytes+windowSweepBytes+2*valueBytes {
			t.Errorf("%s, the window has %d bytes", when, w.entries.Bytes())
		}
	}
	write(bytesMax)
	expectAtMost("while all keep up", 0)

	slow := subscribe()
	write(bytesMax / 2)
	catchUp(slow)
	write(bytesMax / 8)
	expectAtMost("with a reader that is 1 MiB behind", bytesMax/4)
	write(2 * bytesMax)
	expectAtMost("after a reader has fallen out", 0)

	slow.Retain()
	slow.after = api.End(revision) // it has read the store
	write(bytesMax / 2)
	catchUp(slow)

	write(bytesMax / 2)
	slow.Release()
	w.sweptAt = w.sweptAt.Add(-windowSweepInterval)
	w.add(nil, api.End(revision))
	if n := w.entries.Len(); n > 0 {
		t.Errorf("an idle window has %d entries that nobody needs", n)
	}
}
