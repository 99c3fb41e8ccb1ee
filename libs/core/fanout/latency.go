package fanout

import "github.com/kvorum/kvorum/libs/core/grant"

// latencyMemory is the least time for which the leader's slow answers make a replica ask for longer grants. Those answers are
// forgotten after twice that time.
const latencyMemory = 5000 * millisecond

// latency is how long the leader's answers to requests for the grant have recently taken. It determines the duration of the grant
// that a replica asks for. That duration is also how long nobody publishes after the grant's holder has crashed.
type latency struct {
	last Instant
	// peak is the longest duration in the period that began at since, and earlierPeak is the longest in the period before.
	peak, earlierPeak Instant
	since             Instant
}

// observe records the duration of a request. A single slow request, as after a pause of this process, has no effect.
func (l *latency) observe(took, now Instant) {
	switch age := now - l.since; {
	case age >= 2*latencyMemory:
		l.peak, l.earlierPeak, l.since = 0, 0, now
	case age >= latencyMemory:
		l.peak, l.earlierPeak, l.since = 0, l.peak, now
	}
	l.peak, l.last = max(l.peak, min(took, l.last)), took
}

// period is the duration of the grant to ask for. It covers the time until the next renewal is sent, plus an answer that takes
// twice as long as recent answers.
func (l *latency) period() Instant {
	return max(Instant(grant.Period), askAgainAfter+RenewEvery+2*max(l.peak, l.earlierPeak))
}
