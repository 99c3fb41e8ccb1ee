package client

import (
	"sync"

	"github.com/kvorum/kvorum/libs/api"
)

// These constants count the confirmer's rounds, its periodic checks for missed events. Replies count as lost after
// unansweredRounds rounds in which requests failed and none was answered, which takes two to five minutes. The count restarts
// after successRounds rounds without a failure.
const (
	unansweredRounds = 30
	successRounds    = 4
)

var errNoReplies = api.Errorf(api.KindUnavailable, "the watch fan-out has not answered for minutes, so changes may be missing: "+
	"check the permissions and subscription limits of the NATS servers on the way")

// replyMonitor detects that progress messages arrive, but the requests of watches get no replies. That happens, for example, if
// the subscription of the reply inbox is not in effect. Unlike an outage of the watch fan-out, this condition does not end by
// itself.
type replyMonitor struct {
	mu        sync.Mutex
	failed    bool // the last request in the confirmer's current round failed
	rounds    int  // the confirmer's rounds with a failed request since the last reply
	successes int  // the confirmer's rounds since the last failed request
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

// lost is called at the end of each of the confirmer's rounds, and reports whether replies count as lost. silent means that no
// progress message has arrived in the round, which indicates an ordinary outage.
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

// endUnanswered ends the watches that could not be checked for missed events, and the watches whose own request for events has
// failed.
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
