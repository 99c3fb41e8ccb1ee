package client

import (
	"errors"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/client/watchstate"
)

// A user who may read a range is not always allowed to subscribe to the smallest subject that covers the range, because that
// subject can include keys that the user may not read. NATS reports the refusal asynchronously, as an error of the connection,
// and the subscriptions receive nothing. The affected watches then poll: they ask for the history whenever a progress message
// shows that anything in the store has changed, which is at most every 250 ms. The history request fails if the user may not read
// the range.
//
// A permission can be revoked while nothing is written. So polling watches also ask for the history after every refusedPollEvery
// progress messages.
const refusedPollEvery = 20

// hearRefusals installs a NATS error handler that tells the listener of the client's watches about refused subscriptions. It must
// be called only once per client: a connection has a single error handler, and each call wraps the previous handler.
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

// refused handles the text of a NATS permissions error. If the text quotes the subject of a subscription, the watches that use
// that subscription switch to polling.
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

// refusedProgress returns the function that applies a progress message to a watch whose subscription NATS has refused. The
// function makes the watch poll: see refusedPollEvery.
func (t *topic) refusedProgress(p watchstate.Progress) func(*watchstate.State) {
	t.refusedPolls++
	if t.refusedPolls%refusedPollEvery == 0 {
		return (*watchstate.State).Interrupted
	}
	return func(s *watchstate.State) { s.Tail(watchstate.Tail{Through: p.Through}) }
}

// hears is called when t's subscription receives an event, and makes t's watches stop polling. After a reconnect, a subscription
// that was refused before may be allowed.
func (t *topic) hears() {
	if t.refusedPolls > 0 {
		t.refusedPolls = 0
		t.give((*watchstate.State).Interrupted)
	}
}
