package client

import (
	"time"

	"github.com/kvorum/kvorum/libs/api"
)

// OnWatchSilence calls report with an error when the client's watches have received nothing from the watch fan-out for the given
// time, and with nil when messages arrive again. Watches recover by themselves and miss nothing; use this option to warn that
// changes may be late. Progress messages arrive every 250 ms, and a failover takes a second or two, so a silence of 5 s indicates
// a problem.
//
// report may block without delaying the watches. It is not called while no watch is open.
func OnWatchSilence(after time.Duration, report func(error)) Option {
	return func(c *config) { c.silence = &silence{after: after, report: report} }
}

// silence holds the arguments of OnWatchSilence.
type silence struct {
	after  time.Duration
	report func(error)
}

// silenceChecks is how many times within silence.after the client checks whether its watches have received messages.
const silenceChecks = 10

// watch reports when messages from the watch fan-out stop and resume, until the listener stops. It counts checks instead of
// measuring time, so that the time for which the process was suspended does not count as silence.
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
	heard    uint64 // the listener's message count at the last check
	checks   int    // the number of checks since that count changed
	reported bool   // the silence has been reported
}

// check takes the current count of received messages, and reports whether a period of silence has just begun or ended.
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
