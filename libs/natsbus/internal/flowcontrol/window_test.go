package flowcontrol

import (
	"testing"
	"time"
)

func TestBacklogKeepsPublisherPaused(t *testing.T) {
	var w window
	w.update(traffic{elapsed: pollMin, sent: 2 * windowMessages, fast: true})
	answered := w
	if w.update(traffic{elapsed: time.Minute, backlogged: true}); !w.full {
		t.Error("a connection without replies was resumed during the backlog")
	}
	if w.update(traffic{elapsed: pollMin}); w.full {
		t.Error("it stays paused after the backlog")
	}
	if answered.update(traffic{elapsed: pollMin, replies: 2 * windowMessages, backlogged: true}); answered.full {
		t.Error("a connection that has all replies waits for the backlog of others")
	}
}
