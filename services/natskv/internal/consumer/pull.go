package consumer

import (
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/services/natskv/internal/failover"
)

// pull is a waiting request for entries. Batch and MaxBytes count down.
type pull struct {
	jsapi.Pull
	number       int // of the consumer's pulls, from 1 on
	inbox        string
	served       bool
	subscribed   bool // the inbox had a subscription of its own when the pull arrived
	received     time.Time
	expires      time.Time
	lastActivity time.Time
}

var statusDeleted = jsapi.Status(409, "Consumer Deleted")

// Pull takes a request for entries. It returns the status with which to refuse it, or nil.
func (s *Set) Pull(id ID, sender fair.Sender, reply string, body []byte) (refusal []byte) {
	request, err := jsapi.ParsePull(body)
	if err != nil {
		return jsapi.ErrorOf(err).Header()
	}
	c := s.find(id)
	if c == nil || !c.started.Load() { // as after a change of node: the client makes another one
		s.recordFailure(sender, id.failureKey(), errNotFound)
		return statusDeleted
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pulls = slices.DeleteFunc(c.pulls, c.abandoned)
	switch {
	case c.ctx.Err() != nil:
		return statusDeleted
	case c.config.Push():
		return jsapi.Status(409, "Consumer is push based")
	case len(c.pulls) >= c.config.MaxWaiting:
		return jsapi.Status(409, "Exceeded MaxWaiting")
	}
	now := time.Now()
	c.pullsSeen++
	c.pulls = append(c.pulls, &pull{Pull: request, number: c.pullsSeen, inbox: reply, subscribed: c.subscribed(reply), received: now, expires: now.Add(request.Expires), lastActivity: now})
	if c.inSeries && c.pullsSeen > 1 {
		c.inSeries = false
		s.cursors.forget(c.series)
	}
	c.woken.Notify()
	return nil
}

// beginRead is called before a linearizable read of entries. They may go to the pulls that have
// arrived by then, and to no later one: a purge could precede that.
func (c *consumer) beginRead() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.servable = c.pullsSeen
}

// beginLive reports whether the first pull may get entries from the window. That has purged entries
// too, so it serves only a pull that was waiting when they were written.
func (c *consumer) beginLive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.servable = c.live
	return len(c.pulls) == 0 || c.pulls[0].number <= c.live
}

func (c *consumer) subscribed(inbox string) bool {
	return c.set.subscribed(failover.Inbox{Account: c.id.Account, Subject: inbox})
}

// abandoned reports whether the client of a pull has unsubscribed.
func (c *consumer) abandoned(p *pull) bool { return p.subscribed && !c.subscribed(p.inbox) }

// deliversLate reports whether a pull that has expired during a read of the store still gets the
// entry. PHP's client takes a timeout for the end of a listing, and waits longer than its pulls.
func (c *consumer) deliversLate(p *pull) bool { return p.subscribed && c.config.Acknowledged() }

// finish ends a pull with a status that tells what it did not get.
func (c *consumer) finish(p *pull, code int, description string) {
	c.active = time.Now()
	c.status(p.inbox, "", jsapi.Status(code, description, fmt.Sprint("Nats-Pending-Messages: ", p.Batch), fmt.Sprint("Nats-Pending-Bytes: ", p.MaxBytes)))
}

// nextPull returns the inbox of the first pull that takes an entry of a size, or "".
func (c *consumer) nextPull(bytes int) string {
	for ; len(c.pulls) > 0; c.pulls = c.pulls[1:] {
		switch p := c.pulls[0]; {
		case c.abandoned(p):
		case !p.NoWait && time.Now().After(p.expires) && !c.deliversLate(p): // its client has stopped listening
			c.finish(p, 408, "Request Timeout")
		case p.number > c.servable:
			return ""
		case p.MaxBytes > 0 && int64(bytes) > p.MaxBytes:
			c.finish(p, 409, "Message Size Exceeds MaxBytes")
		default:
			return p.inbox
		}
	}
	return ""
}

// pulled charges an entry to the first pull.
func (c *consumer) pulled(bytes int) {
	p := c.pulls[0]
	bounded := p.MaxBytes > 0
	c.active = time.Now()
	if bounded {
		p.MaxBytes -= int64(bytes)
	}
	p.Batch, p.served, p.lastActivity = p.Batch-1, true, c.active
	switch {
	case p.Batch == 0 && p.MaxBytes > 0:
		c.finish(p, 409, "Batch Completed")
	case p.Batch > 0 && bounded && p.MaxBytes == 0:
		c.finish(p, 409, "Message Size Exceeds MaxBytes")
	case p.Batch > 0:
		return
	}
	c.pulls = c.pulls[1:]
}

// expirePulls is called when there is nothing to send. It returns when it is due again.
func (c *consumer) expirePulls(now, due time.Time) time.Time {
	if len(c.woken) > 0 { // a pull may have arrived since the consumer looked for entries
		return due
	}
	// Clients take the end of a pull with no_wait for the end of a listing.
	complete := c.replay == nil
	c.pulls = slices.DeleteFunc(c.pulls, func(p *pull) bool {
		switch {
		case c.abandoned(p):
			c.active = now
			return true
		case p.NoWait && complete && !p.served, p.OneShot && complete && p.served:
			c.finish(p, 404, "No Messages")
			return true
		case p.NoWait && complete, !p.expires.After(now):
			c.finish(p, 408, "Request Timeout")
			return true
		}
		if p.Heartbeat > 0 && now.Sub(p.lastActivity) >= p.Heartbeat {
			p.lastActivity = now
			if c.set.Node.Current() {
				c.status(p.inbox, "", jsapi.Heartbeat(c.sent, ""))
			}
		}
		if beat := p.lastActivity.Add(p.Heartbeat); p.Heartbeat > 0 && beat.Before(due) {
			due = beat
		}
		if p.expires.Before(due) {
			due = p.expires
		}
		return false
	})
	return due
}

// endPulls answers the waiting pulls of a consumer that has ended.
func (c *consumer) endPulls(why error) {
	status := statusDeleted
	if e := jsapi.ErrorOf(why); e.Has(jsapi.TooLarge) || e.Has(jsapi.Forbidden) {
		status = e.Header()
	}
	for _, p := range c.pulls {
		c.status(p.inbox, "", status)
	}
	c.pulls = nil
}
