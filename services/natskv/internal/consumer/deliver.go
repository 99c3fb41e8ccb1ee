package consumer

import (
	"time"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
)

const (
	// liveBatch is how many recent entries a consumer takes from memory (Window) at once.
	liveBatch = 64
	// unlimited stands for any number of entries.
	unlimited = -1
)

// deliver takes one step: it resends an entry whose acknowledgement is overdue, or sends one page from the store, or one batch of
// the recent entries in memory. It reports whether there may be more to send now.
func (c *consumer) deliver() (more bool, err error) {
	again := c.overdue()
	limit, room := c.credit()
	switch {
	case limit == 0:
		if !c.config.Push() { // the next pull begins with a read of the store: see beginLive
			c.window.Release()
		}
		return false, nil
	case again != nil:
		return true, c.redeliver(again)
	case room == 0:
		return c.makeRoom()
	case room > 0 && (limit == unlimited || room < limit):
		limit = room
	}
	if c.replay == nil && !c.beginLive() {
		c.replay = &replay{}
	}
	if c.replay != nil {
		return true, c.continueReplay(limit)
	}
	return c.deliverFromWindow()
}

// deliverFromWindow sends the next of the recent entries in memory (Window). If only the store can tell which entries
// follow, it switches the consumer to reading the store instead.
func (c *consumer) deliverFromWindow() (more bool, err error) {
	if c.batch == nil {
		c.batch = make([]*jsapi.Entry, liveBatch)
	}
	entries, from, behind := c.window.Read(c.after, c.batch)
	defer clear(entries) // the buffer must not keep values in memory
	c.after = from       // the window skips entries that match no filter
	switch {
	case behind:
		c.set.Stats.Replays.Add(1)
		c.replay = &replay{}
		return true, nil
	case len(entries) == 0:
		return false, nil
	case len(entries) == liveBatch && c.config.Acknowledged():
		// Each delivery says how many entries follow it. More entries may follow this batch, and only the store can count them.
		c.replay = &replay{}
		return true, nil
	}
	_, err = c.send(entries, int64(len(entries)))
	return true, err
}

// credit returns how many entries the client accepts now (limit), and how many new entries max_ack_pending permits (room). Either
// may be the constant unlimited. For example, with a pull for 10 entries, 98 unacknowledged entries and a max_ack_pending of 100,
// limit is 10 and room is 2.
func (c *consumer) credit() (limit, room int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.config.Push() && c.bound && !c.stalled():
		limit = unlimited
	case len(c.pulls) > 0:
		limit = c.pulls[0].Batch
	}
	return limit, c.unacked.room()
}

// send delivers new entries for as long as the client takes them, moves the consumer's position past them, and returns how many
// it has sent. left is the number of the given entries plus all that are known to follow them.
func (c *consumer) send(entries []*jsapi.Entry, left int64) (sent int, err error) {
	if err := c.checkAccess(); err != nil {
		return 0, err
	}
	defer func() { c.set.Stats.Delivered.Add(int64(sent)) }()
	for i, e := range entries {
		c.set.Route.AwaitRoom()
		tied := i+1 < len(entries) && entries[i+1].Position == e.Position
		taken, err := c.sendOne(outgoing{Entry: e, pending: max(0, left-int64(i)-1), tied: tied})
		if !taken {
			return sent, err
		}
		sent++
		if tied {
			c.tied++
		} else {
			c.after, c.tied = e.Position, 0
		}
	}
	return sent, nil
}

// outgoing is an entry that is about to be delivered.
type outgoing struct {
	*jsapi.Entry
	// again is the record of the entry's earlier deliveries, or nil for its first one. The remaining
	// fields are only for a first delivery.
	again *delivery
	// pending is the number of entries that are known to follow.
	pending int64
	// tied says that the next entry has the same position.
	tied bool
}

// sendOne delivers an entry, and updates the counts. It reports false without an error if the client does not accept the entry
// now, which can have changed since the caller called credit.
func (c *consumer) sendOne(o outgoing) (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, isNew := o.Entry, o.again == nil
	if c.config.Acknowledged() {
		e = e.ExpiryAsDelete()
	}
	if isNew {
		c.pending = o.pending + 1 // this entry is pending until it is sent
		if c.unacked.room() == 0 {
			return false, nil
		}
	} else {
		if o.again.removed { // it was acknowledged while its value was being read
			return false, nil
		}
		o.pending = c.pending
	}

	c.headerBuffer = e.AppendHeader(c.headerBuffer[:0], c.config.HeadersOnly)
	c.replyBuffer = c.replySubject(e, o.again, o.pending)
	m := natsbus.Outgoing{Account: c.id.Account, Reply: c.replyBuffer, Subject: e.Subject, Header: c.headerBuffer}
	if !c.config.HeadersOnly {
		m.Data = e.Value
	}
	size := len(m.Subject) + len(m.Reply) + len(m.Header) + len(m.Data)
	m.Inbox = c.inboxFor(size)
	if m.Inbox == "" {
		return false, nil
	}
	if err := c.checkSize(e); err != nil {
		return false, err
	}
	c.saveCursor(e, o.tied)
	if !c.set.Route.Send(&m) {
		c.set.cursors.forget(c.series)
		return false, jsapi.Unavailable.Errorf("this node cannot keep up with its clients")
	}

	c.sent.Consumer++
	if isNew {
		c.progress.advance(e.Position, o.tied)
		c.sent.Stream, c.pending = e.Position.Revision, o.pending
		if c.config.Acknowledged() {
			c.unacked.add(e, c.sent.Consumer, time.Now())
		}
	} else {
		c.unacked.redelivered(o.again, time.Now())
	}
	if c.config.Push() {
		c.chargePush(e.Position.Revision, size)
	} else {
		c.chargePull(size)
	}
	return true, nil
}

// inboxFor returns the inbox to which a message of the given size may be sent now, or "" if there is none. c.mu is locked.
func (c *consumer) inboxFor(bytes int) string {
	switch {
	case !c.config.Push():
		return c.nextPull(bytes)
	case c.bound && !c.stalled():
		return c.inbox.Subject
	}
	return ""
}

// checkSize fails for an entry that would make a leaf node close its link.
func (c *consumer) checkSize(e *jsapi.Entry) error {
	if c.config.HeadersOnly {
		return nil
	}
	limit := c.set.Node.Exceeded(c.id.Account, len(e.Value))
	if limit > 0 {
		return jsapi.TooLarge.Errorf("the value of %s has %d bytes, more than the link's max_payload of %d", e.Subject, len(e.Value), limit)
	}
	return nil
}

// sendStatus sends a message that has only a header.
func (c *consumer) sendStatus(inbox, reply string, header []byte) {
	c.set.Route.Send(&natsbus.Outgoing{Account: c.id.Account, Inbox: inbox, Reply: []byte(reply), Header: header})
}
