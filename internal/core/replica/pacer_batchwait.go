package replica

const (
	// If a batch expects at least manyRequests requests, its wait is extended by waitPerRequest for each of them. That is about
	// the time that a saturated machine needs to turn a reply into the client's next request.
	manyRequests   = 8
	waitPerRequest = millisecond * 150 / 1000
	// After more than toleratedMisses consecutive waits have timed out, the next batches start without waiting. The number of
	// such batches doubles with each further timeout, up to 2^batchWaitBackoffMax.
	toleratedMisses     = 2
	batchWaitBackoffMax = 5
)

// batchWait delays a batch (a log entry, or a quorum round for reads) until the clients of the previous batch have sent their
// next requests. Otherwise, clients that each send a request after every reply would split into groups that wait for each other's
// batches. Each of those batches would cost as much as one batch for all clients.
type batchWait struct {
	want  int   // the number of requests that starts the batch at once
	until int64 // from this time on, the batch starts with fewer requests; 0 if there is no wait
	// While the clients form a closed loop (see closedLoop), the wait ends when no request has arrived for the duration pause, or
	// at the time limit at the latest. Otherwise limit is 0.
	pause, limit int64
	// misses counts the consecutive waits that timed out, as waits do if requests arrive at random. skip is how many of the next
	// batches start without waiting as a result.
	misses, skip int
}

// begin starts the wait after a batch has completed. expected is the number of requests in that batch and in the queue. The wait
// times out after the duration least, or later if many requests are expected, but at the latest after the duration most.
func (w *batchWait) begin(expected int, now, least, most int64) {
	w.until, w.limit = 0, 0
	if most <= 0 {
		return
	}
	if w.skip > 0 {
		w.skip--
		return
	}
	if expected >= manyRequests {
		least += int64(expected) * waitPerRequest
	}
	if least > 0 {
		w.want, w.until = expected-expected/8, now+min(least, most)
	}
}

// beginForLoop is like begin, for clients that form a closed loop (see closedLoop). It waits for all expected requests except a
// few (see stragglers), whereas begin waits for 7/8 of them. It waits even after earlier timeouts. The wait also ends when no
// request has arrived for the duration pause.
func (w *batchWait) beginForLoop(expected int, now, least, most, pause int64) {
	w.skip = 0
	w.begin(expected, now, least, most)
	w.want = expected - stragglers(expected)
	w.limit, w.pause = w.until, pause
	w.arrived(now)
}

// arrived is called when a request arrives. It extends a wait that beginForLoop has started.
func (w *batchWait) arrived(now int64) {
	if w.limit > 0 {
		w.until = min(now+w.pause, w.limit)
	}
}

// timedOut reports whether the last wait ended before its requests had arrived.
func (w *batchWait) timedOut() bool { return w.misses > 0 }

// missing is the number of requests that the next batch still waits for.
func (w *batchWait) missing(queued int, now int64) int {
	if now >= w.until {
		return 0
	}
	return max(w.want-queued, 0)
}

// end is called when the next batch starts with n requests.
func (w *batchWait) end(n int) {
	switch {
	case w.until == 0:
	case n >= w.want:
		w.misses = 0
	default:
		w.misses++
		if w.misses > toleratedMisses {
			w.skip = 1 << min(w.misses-toleratedMisses, batchWaitBackoffMax)
		}
	}
	w.until, w.limit = 0, 0
}
