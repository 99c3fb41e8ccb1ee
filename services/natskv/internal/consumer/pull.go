package consumer

import (
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

// A pull request must not get an entry that was purged before the pull arrived. But purges do not remove entries from the recent
// changes in memory (the window), or from a page that was already read. So pulls are numbered, and each read records which pulls
// had arrived before it. For example:
//
//  1. Pull 1 arrives, and the consumer reads the store, which has nothing new. Pull 1 waits.
//  2. Entry 7 is written. Pull 1 was waiting by then, so it gets the entry from the window.
//  3. Entry 8 is written, and purged. No pull is waiting.
//  4. Pull 2 arrives. It is newer than the last read, so the consumer asks the store instead of the
//     window, and entry 8 is not delivered.

// pull is a waiting request for entries. Its Batch and MaxBytes count down as entries are delivered.
type pull struct {
	jsapi.Pull
	// number counts the pulls of a consumer, from 1 on.
	number int
	inbox  string
	// served says that the pull has got at least one entry.
	served bool
	// subscribed says that the inbox had a subscription of its own when the pull arrived. Only then does
	// the consumer notice when the client stops waiting.
	subscribed        bool
	received, expires time.Time
	// lastActivity is when the pull arrived, or last got an entry or a heartbeat.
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
	if c == nil || !c.started.Load() { // the client may have moved here from another node, and will create a new consumer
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
	c.pulls = append(c.pulls, &pull{
		Pull: request, number: c.pullsSeen, inbox: reply, subscribed: c.subscribed(reply),
		received: now, expires: now.Add(request.Expires), lastActivity: now,
	})
	if c.inSeries && c.pullsSeen > 1 {
		c.inSeries = false
		s.cursors.forget(c.series)
	}
	c.woken.Notify()
	return nil
}

// beginRead is called before a linearizable read of entries. It records that the entries may go to the pull requests that have
// arrived by now. A later pull must wait for another read, because a purge could come between this read and that pull.
func (c *consumer) beginRead() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.servablePull = c.pullsSeen
}

// beginLive is called before a read of the recent entries in memory (Window), and reports whether the first waiting pull
// may get entries from there. It may only if the pull was already waiting when those entries were written.
func (c *consumer) beginLive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.servablePull = c.livePull
	return len(c.pulls) == 0 || c.pulls[0].number <= c.livePull
}

func (c *consumer) subscribed(inbox string) bool {
	return c.set.subscribed(announcedInbox{Account: c.id.Account, Subject: inbox})
}

// abandoned reports whether the client of a pull has unsubscribed.
func (c *consumer) abandoned(p *pull) bool { return p.subscribed && !c.subscribed(p.inbox) }

// deliversLate reports whether a pull that has expired during a read of the store still gets the entry that was read. This is for
// the PHP client, which treats a timeout as the end of a listing, and keeps listening after its pulls expire.
func (c *consumer) deliversLate(p *pull) bool { return p.subscribed && c.config.Acknowledged() }

// endPull sends the status that ends a pull request. The status has the numbers of messages and bytes that the pull asked for but
// did not get. The caller removes the pull. c.mu is locked.
func (c *consumer) endPull(p *pull, code int, description string) {
	c.activeAt = time.Now()
	c.sendStatus(p.inbox, "", jsapi.Status(code, description, fmt.Sprint("Nats-Pending-Messages: ", p.Batch), fmt.Sprint("Nats-Pending-Bytes: ", p.MaxBytes)))
}

// nextPull returns the inbox of the pull that gets the next entry, whose size is given, or "" if no pull may get it now. It ends
// and removes all earlier pulls, so that the chosen pull is the first. c.mu is locked.
func (c *consumer) nextPull(bytes int) string {
	for ; len(c.pulls) > 0; c.pulls = c.pulls[1:] {
		p := c.pulls[0]
		switch {
		case c.abandoned(p):
		case !p.NoWait && time.Now().After(p.expires) && !c.deliversLate(p): // its client has stopped listening
			c.endPull(p, 408, "Request Timeout")
		case p.number > c.servablePull:
			return ""
		case p.MaxBytes > 0 && int64(bytes) > p.MaxBytes:
			c.endPull(p, 409, "Message Size Exceeds MaxBytes")
		default:
			return p.inbox
		}
	}
	return ""
}

// chargePull subtracts a delivered entry from the first pull, and removes the pull if it takes no more. A
// pull that has got all that it asked for needs no status. c.mu is locked.
func (c *consumer) chargePull(bytes int) {
	p := c.pulls[0]
	bounded := p.MaxBytes > 0
	c.activeAt = time.Now()
	if bounded {
		p.MaxBytes -= int64(bytes)
	}
	p.Batch--
	p.served, p.lastActivity = true, c.activeAt
	switch {
	case p.Batch == 0 && p.MaxBytes > 0:
		c.endPull(p, 409, "Batch Completed")
	case p.Batch > 0 && bounded && p.MaxBytes == 0:
		c.endPull(p, 409, "Message Size Exceeds MaxBytes")
	case p.Batch > 0:
		return
	}
	c.pulls = c.pulls[1:]
}

// expirePulls is called when there is nothing to send. It ends the pulls that have expired or do not wait, and sends the
// heartbeats of the others. It returns the time of the next expiry or heartbeat, or due if that is earlier. c.mu is locked.
func (c *consumer) expirePulls(now, due time.Time) time.Time {
	if len(c.woken) > 0 { // a pull may have arrived since the consumer looked for entries
		return due
	}
	// Clients take the end of a pull with no_wait for the end of a listing, so such a pull must not end while the consumer is
	// still reading entries from the store.
	complete := c.replay == nil
	c.pulls = slices.DeleteFunc(c.pulls, func(p *pull) bool {
		switch {
		case c.abandoned(p):
			c.activeAt = now
			return true
		case p.NoWait && complete && !p.served, p.OneShot && complete && p.served:
			c.endPull(p, 404, "No Messages")
			return true
		case p.NoWait && complete, !p.expires.After(now):
			c.endPull(p, 408, "Request Timeout")
			return true
		}
		if p.Heartbeat > 0 && now.Sub(p.lastActivity) >= p.Heartbeat {
			p.lastActivity = now
			if c.set.Node.Current() {
				c.sendStatus(p.inbox, "", jsapi.Heartbeat(c.sent, ""))
			}
		}
		beat := p.lastActivity.Add(p.Heartbeat)
		if p.Heartbeat > 0 && beat.Before(due) {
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
	e := jsapi.ErrorOf(why)
	if e.Has(jsapi.TooLarge) || e.Has(jsapi.Forbidden) {
		status = e.Header()
	}
	for _, p := range c.pulls {
		c.sendStatus(p.inbox, "", status)
	}
	c.pulls = nil
}
