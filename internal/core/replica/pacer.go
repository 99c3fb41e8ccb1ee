package replica

import "math"

// The pacer decides when a batch of requests may start. A batch is a log entry for writes, or a quorum round for reads. It reads no
// clock: times and durations are arguments, in nanoseconds of a monotonic clock. The tests in pacer_test.go measure its effect on
// whole clusters.

const (
	// The interval between batches (see pacer.Gap) grows by gapPerRequest for each request that arrived in about the last
	// rateWindow. That is 0.25 ms at 1,000 requests per second.
	rateWindow    = 32 * millisecond
	gapPerRequest = rateWindow / 4096
	// lowLoad and highLoad are the values of pacer.load at 250 and at 2,000 requests per second.
	lowLoad  = 8 * gapPerRequest
	highLoad = 64 * gapPerRequest
	// gapMin is the shortest interval that a pacer enforces between batches, because timers are not precise enough for less.
	gapMin = millisecond * 3 / 4
	// The shortest duration of a batch is remembered for one to two periods of baseWindow. Under load, the period is the longer
	// busyBaseWindow, because lasting saturation would otherwise be mistaken for a higher network latency.
	baseWindow     = 500 * millisecond
	busyBaseWindow = 30_000 * millisecond
)

// pacer decides when a batch (a log entry, or a quorum round for reads) may start while earlier batches are in flight. Without
// load, a batch starts at once. Under load, the pacer enforces an interval between batches, called the gap, so that more requests
// share the cost of each batch.
//
// The gap grows with the request rate and with the queueing delay. The queueing delay is how much longer recent batches took than
// the shortest batch. It reveals a saturated CPU or disk on any node of the quorum, whatever the network latency is.
type pacer struct {
	gapMax            int64
	last, completedAt int64 // when the newest batch started, and when a batch last completed

	load, loadAt int64 // the part of the interval between batches that is due to the request rate, and when it was computed
	queueing     int64 // the moving average of the queueing delay
	took         int64 // the duration of the newest batch
	// base is the shortest duration of a batch since the time baseAt, and oldBase is the shortest in the period before baseAt.
	base, oldBase, baseAt int64

	loop      closedLoop
	returning batchWait
}

// newPacer returns a pacer that delays a batch by at most gapMax.
func newPacer(gapMax int64) pacer { return pacer{gapMax: gapMax, completedAt: math.MinInt64 / 2} }

// Arrived counts a request.
func (p *pacer) Arrived(now int64) {
	decayed := p.load * rateWindow / (rateWindow + now - p.loadAt)
	p.load, p.loadAt = min(decayed+gapPerRequest, rateWindow), now
	p.returning.arrived(now)
}

// Gap returns the time between the starts of overlapping batches. It is 0 while there is spare capacity. At a low request rate,
// only a part of the queueing delay is added, because the delay then has other causes than load, and batching would not reduce
// it.
func (p *pacer) Gap() int64 {
	if p.loop.assumed() {
		return p.gapMax
	}
	gap := p.load + p.queueing*min(p.load, highLoad)/highLoad
	if gap < gapMin {
		return 0
	}
	return min(gap, p.gapMax)
}

// next is when a batch may start although another is in flight.
func (p *pacer) next() int64 { return p.last + p.Gap() }

// Due returns when the queued requests may start a batch, or 0 if they may start at once.
func (p *pacer) Due(inFlight, queued int) int64 {
	switch {
	case inFlight > 0:
		return p.next()
	case queued < p.returning.want:
		return p.returning.until
	}
	return 0
}

// Missing is the number of requests that the next batch still waits for.
func (p *pacer) Missing(queued int, now int64) int { return p.returning.missing(queued, now) }

// Started is called when a batch starts with n requests.
func (p *pacer) Started(n int, now int64) {
	p.last = now
	p.returning.end(n)
}

// Completed is called with the duration of a batch.
func (p *pacer) Completed(took, now int64) {
	switch age := now - p.baseAt; {
	case now-p.completedAt >= baseWindow:
		p.base, p.oldBase, p.baseAt, p.queueing = took, took, now, 0
	case age >= busyBaseWindow, age >= baseWindow && p.load <= lowLoad:
		p.base, p.oldBase, p.baseAt = took, p.base, now
	}
	p.base, p.took, p.completedAt = min(p.base, took), took, now
	base := min(p.base, p.oldBase)
	p.queueing += (min(took-base, p.gapMax) - p.queueing) / 16
	if base >= p.gapMax/2 {
		p.loop = closedLoop{} // a trial would cost too much, and the distance limits a loop anyway
	} else if p.load > lowLoad && p.queueing > base/8 {
		p.loop.suspect(now)
	}
}

// Drained is called when the last batch in flight has completed. The next batch may then wait for the clients of the completed
// batch to send new requests: see batchWait. If the clients form a closed loop (see closedLoop), the next batch waits for nearly
// all of them. Otherwise it waits at most until the interval from Gap has passed.
func (p *pacer) Drained(completed, queued int, now, least int64) {
	p.loop.observe(completed, queued, p.returning.timedOut(), now)
	if p.loop.assumed() {
		// The wait ends if no request arrives for as long as a batch takes. The missing clients are then slow or distant, and the
		// other clients could have been served in that time. But a follower's client needs longer than that for a write, because the
		// reply and the next write pass through two nodes. Among few clients, no other write arrives meanwhile to extend the wait.
		if completed > 1 && completed+queued < manyRequests {
			least *= 2
		}
		p.returning.beginForLoop(completed+queued, now, least, p.gapMax, max(least, p.took))
		return
	}
	p.returning.begin(completed+queued, now, least, min(p.gapMax/2, p.next()-now))
}
