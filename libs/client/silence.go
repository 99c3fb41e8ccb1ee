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

// silenceLooks is how often a listener is looked at in the time that is silence.
const silenceLooks = 10

// watch reports until nobody listens. It counts looks, not time: a process that was
// suspended has not listened meanwhile.
func (s *silence) watch(l *listener) {
	look := time.NewTicker(max(s.after/silenceLooks, time.Millisecond))
	defer look.Stop()
	var q quiet
	for {
		select {
		case <-l.running.Done():
			return
		case <-l.link.closed.Done():
			return
		case <-look.C:
		}
		if !q.look(l.heard.Load()) {
			continue
		}
		if !q.told {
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

// quiet is whether progress goes on.
type quiet struct {
	heard uint64 // at the last look
	looks int    // since that changed
	told  bool   // it is silent, and that was told
}

// look tells whether there is something to tell.
func (q *quiet) look(heard uint64) bool {
	if heard != q.heard {
		q.heard, q.looks = heard, 0
	} else {
		q.looks++
	}
	silent := q.looks >= silenceLooks
	changed := silent != q.told
	q.told = silent
	return changed
}
