package peer

import "time"

// sendWindow bounds the chunks of bulk data that are in flight to a peer. The limit is the number of chunks that the peer has
// acknowledged recently, within the duration horizon, but at least SnapshotWindow. So the window grows until the link is
// saturated, and queued data takes about that duration to arrive, whatever the bandwidth. A sendWindow belongs to one goroutine.
type sendWindow struct {
	horizon     time.Duration
	sent, acked uint64
	// ackedAt has the times of the newest acknowledgements, by chunk number modulo its length.
	ackedAt [windowChunksMax]time.Time
}

// acknowledge records that all chunks up to a number have arrived.
func (w *sendWindow) acknowledge(number uint64, now time.Time) {
	for w.acked < min(number, w.sent) {
		w.acked++
		w.ackedAt[w.acked%windowChunksMax] = now
	}
}

// open reports whether another chunk may be sent.
func (w *sendWindow) open(now time.Time) bool {
	inFlight := w.sent - w.acked
	if inFlight < SnapshotWindow {
		return true
	}
	var recent uint64
	for _, at := range &w.ackedAt {
		if now.Sub(at) < w.horizon {
			recent++
		}
	}
	return inFlight < recent
}
