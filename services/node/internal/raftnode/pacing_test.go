package raftnode

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/system/background"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/shared/wait"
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

func TestSnapshotIsPacedOnlyDuringABacklog(t *testing.T) {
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
			n := &Node{ctx: t.Context(), opts: Options{Budget: new(background.Budget)}}
			n.opts.Budget.Delay.Store(new(func() time.Duration { return time.Second }))
			n.promptness.backlog.Store(c.backlog)
			link, began := &slowLink{delay: c.link}, time.Now()
			w := &pacedWriter{node: n, to: link, resumed: began}
			for i := range byte(frames) {
				time.Sleep(work)
				must.In(t).Get(w.Write([]byte{'a' + i}))
			}
			if got := time.Since(began) / frames; got != c.perFrame || link.String() != "abcde" {
				t.Errorf("%s: wrote %q in %v per frame, want %v", c.name, link.String(), got, c.perFrame)
			}
		})
	}
}

func TestWriteDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{epoch: time.Now(), appender: &appender{}}
		n.applier = &applier{node: n, queue: wait.NewQueue[member.ApplyItem]()}
		go n.applier.run(t.Context())
		after := func(seconds int, when string, want int) {
			time.Sleep(time.Duration(seconds) * time.Second)
			if got := n.writeDelay(); got != time.Duration(want)*time.Second {
				t.Errorf("%s: a delay of %v, want %d s", when, got, want)
			}
		}
		slow := member.ApplyItem{Call: func() { time.Sleep(10 * time.Second) }}
		after(1, "idle", 0)
		n.applier.put(slow)
		after(3, "the first is applied", 3)
		n.applier.put(slow)
		after(8, "the second has waited for it", 8)
		after(10, "both are applied", 0)
		n.appender.fastest.Store(int64(2 * time.Second))
		n.appender.began.begin(n.Now())
		after(1, "a usual log write", 0)
		after(4, "a slow one", 3)
	})
}
