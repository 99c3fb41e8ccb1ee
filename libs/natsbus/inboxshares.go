package natsbus

import (
	"bytes"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/natsx"
)

const (
	// The server has no hook for subscriptions, so their number is polled every inboxPoll. The
	// connections are inspected when it has grown by inboxGrowth and by their own number, and every
	// inboxRecheck while one is restricted.
	inboxPoll    = 100 * time.Millisecond
	inboxRecheck = time.Second
	inboxGrowth  = 1024
	// inboxSamples bounds the subscriptions of a connection that are inspected.
	inboxSamples = 256

	// A connection with more than inboxesUnpaced is not read for inboxPause of every inboxPoll, while
	// it sends more than inboxBurst subscriptions for each message. A KeyValue watch sends one of each.
	inboxesUnpaced = 4096
	inboxBurst     = 16
	inboxPause     = inboxPoll * 97 / 100
)

// inboxLimiter bounds an owner's subscriptions that are not for events. A connection with too many
// keeps them, but can add no subscription until it has ended some. Leaf nodes are exempt: they
// would drop the subscriptions of all their clients without telling them.
type inboxLimiter struct {
	srv              *server.Server
	shares           *shares
	subscriptionsMax int // of a connection
	share            int // of an owner
	restricted       []server.ClientAuthentication
	large            []uint64 // the connections with more than inboxesUnpaced
	pausing          sync.Map // by connection
}

// run returns when the server has stopped.
func (l *inboxLimiter) run() {
	lowest, inspected := 0, time.Now()
	for ; l.srv.Running(); time.Sleep(inboxPoll) {
		now := int(l.srv.NumSubscriptions())
		lowest = min(lowest, now)
		if now > lowest+inboxGrowth+l.srv.NumClients() || len(l.restricted) > 0 && time.Since(inspected) > inboxRecheck {
			l.inspect()
			lowest, inspected = now, time.Now()
		}
		resume := time.Now().Add(inboxPause)
		for _, c := range l.flooding() {
			go l.pause(c, resume)
		}
	}
}

// pause does nothing while an earlier call waits, as it does for the next read of an idle connection.
func (l *inboxLimiter) pause(c server.ClientAuthentication, resume time.Time) {
	if _, waits := l.pausing.LoadOrStore(c, nil); !waits {
		natsx.PauseReading(c, func() bool { time.Sleep(time.Millisecond); return time.Now().Before(resume) })
		l.pausing.Delete(c)
	}
}

// flooding returns the connections that subscribe to inboxes in a loop. Each would take a
// processor, also if its subscriptions are refused.
func (l *inboxLimiter) flooding() (conns []server.ClientAuthentication) {
	for _, id := range l.large {
		if c := l.srv.GetClient(id); c != nil {
			if subscriptions, messages := natsx.LastRead(c); subscriptions > inboxBurst*(messages+1) {
				conns = append(conns, c)
			}
		}
	}
	return conns
}

// subscriber is a connection with more than freeInboxes.
type subscriber struct {
	conn                  server.ClientAuthentication
	subscriptions, excess int
}

func (l *inboxLimiter) inspect() {
	subscribers, sums := map[owner][]subscriber{}, map[owner]int{}
	l.large = nil
	for id, o := range l.shares.all() {
		if c := l.srv.GetClient(id); c != nil {
			if s := measure(c); s.excess > 0 {
				subscribers[o], sums[o] = append(subscribers[o], s), sums[o]+s.excess
				if s.excess > inboxesUnpaced {
					l.large = append(l.large, id)
				}
			}
		}
	}
	limits := map[server.ClientAuthentication]int{}
	for _, c := range l.restricted {
		limits[c] = l.subscriptionsMax
	}
	l.restricted = nil
	for o, all := range subscribers {
		if sums[o] <= l.share {
			continue
		}
		l.srv.Warnf("refusing subscriptions of %s, which has more than %d inboxes: it probably does not unsubscribe", o, l.share)
		for _, s := range all {
			if s.excess > l.share/len(all) {
				limits[s.conn], l.restricted = s.subscriptions, append(l.restricted, s.conn)
			}
		}
	}
	for c, limit := range limits {
		natsx.SetMaxSubscriptions(c, limit)
	}
}

func measure(c server.ClientAuthentication) subscriber {
	n, sampled, weight := natsx.NumSubscriptions(c), 0, 0
	for subject := range natsx.Subjects(c) {
		if !bytes.HasPrefix(subject, []byte(api.SubjectWatch)) && !bytes.HasPrefix(subject, []byte("kvtail.")) {
			// The server keeps a node for each token. An ordinary inbox has up to three.
			weight += max(1, bytes.Count(subject, []byte{'.'})-1) + len(subject)/inboxBytes
		}
		sampled++
		if sampled == inboxSamples {
			break
		}
	}
	return subscriber{c, n, weight*n/max(1, sampled) - freeInboxes}
}
