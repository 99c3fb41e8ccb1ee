package hub

import (
	"testing"
	"time"
)

// follow writes revisions and waits until the hub has taken them.
func follow(t *testing.T, m *memory, s *Stream, revisions int) {
	t.Helper()
	for range revisions {
		m.told.Store(m.write([]string{"a"}, []byte("v")))
	}
	s.Progress()
	want(t, s, Message{Kind: Progress, Watch: All, Revision: m.told.Load()})
}

// A client that was told nothing for long would go on from what is compacted, if its
// connection broke. So it hears of progress before, and no more often than it must.
func TestCompactionNeverPassesQuietWatches(t *testing.T) {
	m := newMemory()
	h := start(t, m)
	s, other := h.Stream(time.Hour), h.Stream(time.Hour)
	defer s.Close()
	defer other.Close()
	watch1(t, s, 1, Spec{Key: "quiet", Notify: true})
	want(t, s, Message{Kind: Created, Watch: 1, Revision: 1})
	watch1(t, s, 2, Spec{Key: "quiet", From: 1000, Notify: true}) // begins in the future
	want(t, s, Message{Kind: Created, Watch: 2, Revision: 1})
	watch1(t, s, 3, Spec{Key: "quiet"}) // did not ask for progress
	want(t, s, Message{Kind: Created, Watch: 3, Revision: 1})
	follow(t, m, other, 20)
	m.compact(10)
	want(t, s, Message{Kind: Progress, Watch: 1, Revision: 21})
	for _, c := range []struct {
		compact int64 // after 20 more revisions
		told    bool  // that it is at the newest
	}{{12, false}, {14, false}, {20, true}, {40, false}, {60, true}, {62, false}} {
		follow(t, m, other, 20)
		m.compact(c.compact)
		if c.told {
			want(t, s, Message{Kind: Progress, Watch: 1, Revision: m.told.Load()})
		}
	}
	follow(t, m, other, 1)
	s.Cancel(1)
	want(t, s, Message{Kind: Canceled, Watch: 1, Revision: m.told.Load()})
}
