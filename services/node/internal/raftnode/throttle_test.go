package raftnode

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// slowLink takes a fixed time for each write.
type slowLink struct {
	bytes.Buffer
	delay time.Duration
}

func (l *slowLink) Write(p []byte) (int, error) {
	time.Sleep(l.delay)
	return l.Buffer.Write(p)
}

func TestSnapshotIsThrottledOnlyDuringABacklog(t *testing.T) {
	const work, frames = 10 * time.Millisecond, 5
	for _, c := range []struct {
		name           string
		backlog        bool
		link, perFrame time.Duration
	}{
		{"no backlog", false, 0, work},
		{"a backlog", true, 0, 4 * work},
		{"the link's delay is part of the pause", true, work, 4 * work},
		{"a narrow link needs no pause", true, 20 * work, 21 * work},
	} {
		synctest.Test(t, func(t *testing.T) {
			link, began := &slowLink{delay: c.link}, time.Now()
			w := newThrottledWriter(t.Context(), link, func() bool { return c.backlog })
			for i := range byte(frames) {
				time.Sleep(work)
				must.Get(w.Write([]byte{'a' + i}))
			}
			if got := time.Since(began) / frames; got != c.perFrame || link.String() != "abcde" {
				t.Errorf("%s: wrote %q in %v per frame, want %v", c.name, link.String(), got, c.perFrame)
			}
		})
	}
}
