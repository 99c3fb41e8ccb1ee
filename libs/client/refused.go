package client

import (
	"errors"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/client/watchstate"
)

// A user who may read a range may not always subscribe to the smallest subject that covers
// it: that of all keys below a prefix of which he may read some. NATS refuses that beside
// the subscription, by an error for the whole connection. The topic then has no events: instead of
// events and tails, each progress message that tells of anything in the store since has its
// watches ask for the history, every 250 ms at most. A range that may not be read is refused
// there, and because a right can be lost while nothing happens, each refusedPollEvery-th progress
// message has them ask in any case.
const refusedPollEvery = 20

// hearRefusals passes refused subscriptions to the current listener. It is called once: a connection has one
// error handler, which calls the previous one.
func (c *Client) hearRefusals() {
	before := c.nc.ErrorHandler()
	c.nc.SetErrorHandler(func(nc *nats.Conn, sub *nats.Subscription, err error) {
		if errors.Is(err, nats.ErrPermissionViolation) {
			c.listening.Lock()
			l := c.listener
			c.listening.Unlock()
			if l != nil {
				l.refused(err.Error())
			}
		}
		if before != nil {
			before(nc, sub, err)
		}
	})
}

// refused takes an error that names the subject in quotes.
func (l *listener) refused(text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range l.topics {
		if strings.Contains(text, `"`+t.events.Subject+`"`) || strings.Contains(text, `"`+t.tail.Subject+`"`) {
			t.refusedPolls, l.anyRefused = 1, true
			t.give((*watchstate.State).Interrupted)
		}
	}
}

// refusedProgress returns the effect of a progress message on the watches of a topic whose subscription was
// refused.
func (t *topic) refusedProgress(p watchstate.Progress) func(*watchstate.State) {
	t.refusedPolls++
	if t.refusedPolls%refusedPollEvery == 0 {
		return (*watchstate.State).Interrupted
	}
	return func(s *watchstate.State) { s.Tail(watchstate.Tail{Epoch: p.Epoch, Through: p.Through}) }
}

// hears: after a new connection, a subscription may be allowed that was refused before.
func (t *topic) hears() {
	if t.refusedPolls > 0 {
		t.refusedPolls = 0
		t.give((*watchstate.State).Interrupted)
	}
}
