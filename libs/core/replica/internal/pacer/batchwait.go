package pacer

const (
	// A batch that expects at least manyRequests waits waitPerRequest longer for each of them. That is about the time that a
	// saturated machine needs to turn a reply into the client's next request.
	manyRequests   = 8
	waitPerRequest = millisecond * 150 / 1000
	// After more than toleratedMisses consecutive waits have timed out, the next batches do not wait. Their number doubles with
	// each further timeout, up to 2^backoffMax.
	toleratedMisses = 2
	backoffMax      = 5
)

// batchWait delays a log entry or a read round until the clients of the previous one have sent their
// next requests. Clients in a loop would otherwise split into groups that wait for each other's
// batches, each of which costs as much as one for all.
type batchWait struct {
	want  int   // the number of requests that starts the batch at once
	until int64 // from this time on, the batch starts with fewer requests; 0 if there is no wait
	// For a closed loop (see closedLoop), the wait ends when no request has arrived for pause, and at the time limit at the
	// latest. Otherwise limit is 0.
	pause, limit int64
	// misses counts the waits in a row that timed out, as they do if clients arrive at random. The
	// next skip batches then do not wait.
	misses, skip int
}

// begin starts the wait after a batch has completed. expected is the number of requests in that batch and in the queue. The wait
// times out after least, or later if many requests are expected, but never later than after most.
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

// beginForLoop starts a wait for all expected requests except the stragglers, whereas begin waits for 7/8
// of them. It ignores the backoff, and also ends when no request has arrived for pause.
func (w *batchWait) beginForLoop(expected int, now, least, most, pause int64) {
	w.skip = 0
	w.begin(expected, now, least, most)
	w.want = expected - stragglers(expected)
	w.limit, w.pause = w.until, pause
	w.arrived(now)
}

// arrived extends the wait of a closed loop when a request arrives.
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
			w.skip = 1 << min(w.misses-toleratedMisses, backoffMax)
		}
	}
	w.until, w.limit = 0, 0
}
