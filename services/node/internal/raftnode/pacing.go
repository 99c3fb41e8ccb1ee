package raftnode

import (
	"cmp"
	"io"
	"time"

	"github.com/kvorum/kvorum/internal/system/background"
)

// writeDelay measures how much writes are being delayed on this node. It adds two times: how long the oldest committed entry has
// waited for the applier, and how much longer than usual the log write in progress has taken. The first shows a lack of processor
// time and the second a busy disk, on followers as well as on the leader.
func (n *Node) writeDelay() time.Duration {
	now := n.Now()
	applying := now - cmp.Or(n.applier.taken.Load(), n.applier.queued.Load(), now)
	writing := now - cmp.Or(n.appender.began.began.Load(), now)
	return time.Duration(applying + max(writing-n.appender.fastest.Load(), 0))
}

// snapshotShare returns the minimum share of time that the export of a snapshot gets from the budget for background work. The
// export must finish before the log entries that are retained for the receiver reach their size limit.
func (n *Node) snapshotShare() background.Share {
	if n.promptness.backlog.Load() {
		return background.Quarter
	}
	return background.Full
}

// pacedWriter paces the export of a snapshot. The time spent in Write counts as a pause, so a transfer that mostly waits for a
// slow link is not slowed down further.
type pacedWriter struct {
	node    *Node
	to      io.Writer
	resumed time.Time // when the last write returned
}

// Write implements io.Writer.
func (w *pacedWriter) Write(p []byte) (int, error) {
	ended := time.Now()
	n, err := w.to.Write(p)
	w.node.opts.Budget.Pause(w.node.ctx, w.resumed, ended, w.node.snapshotShare)
	w.resumed = time.Now()
	return n, err
}
