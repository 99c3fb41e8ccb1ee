package raftnode

import (
	"context"
	"io"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

// throttledWriter slows down the export of a snapshot while committed entries wait for the applier. An export at
// full speed takes a processor and the disk, and beside a merge it leaves too little of either for the applier.
//
// Only the time between two writes counts as work, and the time within a write counts as a pause. So a transfer
// that mostly waits for a narrow link does not become slower.
type throttledWriter struct {
	ctx     context.Context
	to      io.Writer
	backlog func() bool
	resumed time.Time // when the last write returned
}

func newThrottledWriter(ctx context.Context, to io.Writer, backlog func() bool) *throttledWriter {
	return &throttledWriter{ctx: ctx, to: to, backlog: backlog, resumed: time.Now()}
}

// Write implements io.Writer.
func (w *throttledWriter) Write(p []byte) (int, error) {
	resumeAt := time.Now().Add(wait.Unhurried.After(time.Since(w.resumed)))
	n, err := w.to.Write(p)
	if pause := time.Until(resumeAt); pause >= wait.PauseMin && w.backlog() {
		wait.Sleep(w.ctx, pause)
	}
	w.resumed = time.Now()
	return n, err
}
