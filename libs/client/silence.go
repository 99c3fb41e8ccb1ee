package client

import (
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

// OnWatchSilence has report called with an error when the client's watches have
// heard nothing of the watch fan-out for so long, and with nil when they hear of it
// again. Watches go on by themselves and miss nothing; this is for telling somebody
// that changes may be late. Progress comes every 250 ms, and a failover takes a
// second or two: a silence of 5 s means trouble.
//
// report may block: nothing waits for it. It is not called any more once no watch
// is open.
func OnWatchSilence(after time.Duration, report func(error)) Option {
	return func(c *config) { c.silence = &silence{after: after, report: report} }
}

// silence is what OnWatchSilence asks for.
type silence struct {
	after  time.Duration
	report func(error)
}

// silenceChecks is how often a listener is looked at in the time that is silence.
const silenceChecks = 10

// watch reports until nobody listens. It counts looks, not time: a process that was
// suspended has not listened meanwhile.
func (s *silence) watch(l *listener) {
	check := time.NewTicker(max(s.after/silenceChecks, time.Millisecond))
	defer check.Stop()
	var q silenceDetector
	for {
		select {
		case <-l.running.Done():
			return
		case <-l.conn.Closed():
			return
		case <-check.C:
		}
		// While the connection is busy, progress messages wait behind other data.
		if !q.check(l.heard.Load() + uint64(l.conn.BusyTime())) {
			continue
		}
		if !q.reported {
			s.report(nil)
			continue
		}
		why := "check that kvorum-watch is running, and with `kvorum status` that the cluster has a leader"
		if !l.nc.IsConnected() {
			why = "there is no connection to any server"
		}
		s.report(api.Errorf(api.KindUnavailable, "no message from the watch fan-out for %s, changes may be delayed: %s", s.after, why))
	}
}

// silenceDetector tracks whether progress messages arrive.
type silenceDetector struct {
	heard    uint64 // at the last look
	checks   int    // since that changed
	reported bool   // the silence has been reported
}

// check reports whether silence has begun or ended.
func (q *silenceDetector) check(heard uint64) bool {
	if heard != q.heard {
		q.heard, q.checks = heard, 0
	} else {
		q.checks++
	}
	silent := q.checks >= silenceChecks
	changed := silent != q.reported
	q.reported = silent
	return changed
}
