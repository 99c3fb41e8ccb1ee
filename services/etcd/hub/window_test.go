package hub

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// chunkValue makes events of which the smallest window holds about 32, with their previous values.
var chunkValue = make([]byte, windowBytesMin/64)

// writeMany writes a key n times, and lets the hub take each revision. It needs virtual time.
func writeMany(m *memory, key string, n int) (last int64) {
	for range n {
		last = m.write([]string{key}, chunkValue)
		synctest.Wait()
	}
	return last
}

func expectSmallWindow(t *testing.T, h *Hub) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.window.Bytes() > windowBytesMin || h.handouts != (handouts{}) {
		t.Errorf("the window has %d bytes; batches are kept: %v", h.window.Bytes(), h.handouts != handouts{})
	}
}

// catchUp reads the events up to a revision, and fails unless they are n.
func catchUp(t *testing.T, s *Stream, revision int64, n int) {
	t.Helper()
	for last := int64(0); last < revision; {
		if b := next(t, s).Batch; b != nil {
			last, n = b.last, n-len(b.events)
		}
	}
	if n != 0 {
		t.Errorf("%d events are missing", n)
	}
}

func TestWindowGrowsOnlyOnDemand(t *testing.T) {
	const n = 300
	for name, miss := range map[string]func(*testing.T, *Hub, *memory, *Stream){
		"a slow watch": func(t *testing.T, _ *Hub, m *memory, s *Stream) {
			catchUp(t, s, writeMany(m, "a", n), n)
		},
		"a reconnect": func(t *testing.T, h *Hub, m *memory, s *Stream) {
			s.Close()
			last := writeMany(m, "a", n)
			s = h.Stream(time.Hour)
			t.Cleanup(s.Close)
			watch1(t, s, 1, Spec{Key: "a", From: last - n + 1})
			catchUp(t, s, last, n)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemory()
				m.write([]string{"a"}, nil)
				h := start(t, m)
				s := watching(t, h, Spec{Key: "a"})
				for range n {
					catchUp(t, s, writeMany(m, "a", 1), 1)
				}
				expectSmallWindow(t, h)

				miss(t, h, m, s)
				if pages := m.pages.Load(); pages > 0 {
					t.Errorf("%d pages of history were read", pages)
				}
				time.Sleep(demandLasts)
				writeMany(m, "b", 1)
				expectSmallWindow(t, h)
			})
		})
	}
}

// A client comes from another gateway, and resumes after an event that has left the window.
func TestQuietWatchResumesWithoutHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemory()
		m.write([]string{"a"}, nil)
		h := start(t, m)
		s := watching(t, h, Spec{Key: "other"})
		seen := writeMany(m, "a", 1)
		writeMany(m, "b", 300)
		last := writeMany(m, "a", 1)
		watch1(t, s, 2, Spec{Key: "a", From: seen + 1})
		catchUp(t, s, last, 1)
		if pages := m.pages.Load(); pages > 0 {
			t.Errorf("%d pages of history were read", pages)
		}
		watch1(t, s, 3, Spec{Key: "a", From: seen})
		catchUp(t, s, last, 2)
	})
}

// Chunks end inside revisions, and the oldest summaries are dropped too.
func TestWindowAgainstAScan(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	m, w := newMemory(), newWindow(1)
	for range 3000 {
		from, first := len(m.events), rng.IntN(2000)
		m.write([]string{key(first), key(first + 1), key(first + 2)}, []byte("v"))
		w.add(m.events[from:])
		w.trim(50 * messageBytes)
	}
	if w.dropped.bytes > summariesBytes || w.dropped.floor == 1 {
		t.Fatalf("the summaries have %d bytes, after revision %d", w.dropped.bytes, w.dropped.floor)
	}
	for _, e := range m.events[len(m.events)-1500:] {
		from := e.Kv.ModRevision + rng.Int64N(2)
		s := scope{key: string(e.Kv.Key), end: []string{"", string(e.Kv.Key) + "5", "\x00"}[rng.IntN(3)]}
		want := slices.DeleteFunc(slices.Clone(m.events), func(e *kvpb.Event) bool { return e.Kv.ModRevision < from || !s.contains(e.Kv.Key) })
		got, _ := w.since(from, &s, windowBytes)
		complete := slices.Equal(got, want)
		if has := w.has(from, &s); has && !complete || !has && complete && from > w.dropped.floor {
			t.Fatalf("%+v from %d: has is %v with %d of %d events", s, from, has, len(got), len(want))
		}
	}
}
