package client

import (
	"sync"

	"github.com/kvorum/kvorum/libs/api"
)

// Replies count as lost after unansweredRounds rounds of confirmation in which requests failed and none was answered. That takes
// two to five minutes. The count restarts after successRounds rounds without a failure.
const (
	unansweredRounds = 30
	successRounds    = 4
)

var errNoReplies = api.Errorf(api.KindUnavailable, "the watch fan-out has not answered for minutes, so changes may be missing: "+
	"check the permissions and subscription limits of the NATS servers on the way")

// replyMonitor detects that progress arrives while the requests of watches get no replies,
// for example because the subscription of the inbox is not in effect. Unlike an outage of
// the fan-out, that does not end by itself.
type replyMonitor struct {
	mu        sync.Mutex
	failed    bool // the last request in this round failed
	rounds    int  // rounds with a failure since the last reply
	successes int  // rounds since the last failure
}

// record notes the outcome of a watch's request to the fan-out.
func (m *replyMonitor) record(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	kind := api.KindOf(err)
	m.failed = kind == api.KindTimeout || kind == api.KindUnavailable
	if !m.failed {
		m.rounds = 0
	}
}

// lost ends a round of confirmation, and reports whether replies count as lost. silent means that no progress message has arrived
// in the round, which indicates an ordinary outage.
func (m *replyMonitor) lost(silent bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.successes++
	if m.failed {
		m.rounds, m.successes, m.failed = m.rounds+1, 0, false
	}
	if silent || m.successes >= successRounds {
		m.rounds = 0
	}
	return m.rounds >= unansweredRounds
}

// endUnanswered ends the watches that could not be confirmed, and those whose own request
// has failed.
func (l *listener) endUnanswered(unconfirmed []*quietRange) {
	for _, r := range unconfirmed {
		for _, w := range r.watches {
			w.end(errNoReplies)
		}
	}
	for _, w := range l.all() {
		w.mu.Lock()
		failed := w.asker.failed
		w.mu.Unlock()
		if failed {
			w.end(errNoReplies)
		}
	}
}
