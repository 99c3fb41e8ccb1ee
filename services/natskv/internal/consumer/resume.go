package consumer

import (
	"crypto/sha256"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/flow/fair"
	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/natskv/internal/failover"
)

const (
	// cursorKept is how long a cursor stays after its last use.
	cursorKept = time.Hour
	// noWaitTimeout is how long clients wait for the answer to a pull with no_wait.
	noWaitTimeout = time.Second
)

// digest stands for text of any length.
type digest [sha256.Size]byte

func digestOf(parts ...string) digest { return sha256.Sum256([]byte(strings.Join(parts, " "))) }

// offset is a place inside a revision.
type offset struct {
	after api.Position
	tied  digest // unless zero, the subject of the last entry sent of those that share the next position
}

// A cursor lets a client get through a revision with more entries than it pulls at once.
//
// Next and Fetch of an ordered consumer create a consumer for each pull, named PREFIX_1, PREFIX_2 and
// so on. Inside a revision, all have the same start sequence. The cursor tells each where its
// predecessor stopped. No client confirms receipt, so the predecessor's entries are sent a second
// time unless the client has come back before its pull could time out. A client that reconnects or
// pulls twice from one consumer has no cursor, and gets the revision from its beginning.
type cursor struct {
	from   offset // where the next consumer starts
	to     offset // the last entry that was sent
	inbox  failover.Inbox
	prompt time.Time // a client that is back before this has received all up to to
	used   time.Time
	sender fair.Sender
}

type cursorKey struct {
	series digest
	start  int64
}

// cursors may be used from any goroutine. A single sender can have MaxPerNode.
type cursors struct {
	shares  *fair.Pool
	mu      sync.Mutex
	byKey   map[cursorKey]*cursor
	byInbox map[failover.Inbox]cursorKey
}

// cursorKey reports false for a consumer that cannot be one of a series.
func (c *consumer) cursorKey() (cursorKey, bool) {
	prefix := strings.TrimRight(c.id.Name, "0123456789")
	if c.config.StartSequence <= 1 || c.config.Push() || c.config.Acknowledged() || c.config.Durable != "" || !strings.HasSuffix(prefix, "_") {
		return cursorKey{}, false
	}
	return cursorKey{digestOf(string(c.identity[:]), prefix), c.config.StartSequence}, true
}

// resume returns the cursor for the next consumer of a series.
func (cs *cursors) resume(key cursorKey, now time.Time) (next cursor, found bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	last := cs.byKey[key]
	if last == nil {
		return next, false
	}
	last.used = now
	if now.Before(last.prompt) {
		last.from = last.to
	}
	return *last, true
}

func (cs *cursors) save(key cursorKey, c cursor) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.delete(key)
	if _, ok := cs.shares.Take(c.sender, 1); ok {
		cs.byKey[key], cs.byInbox[c.inbox] = &c, key
	}
}

// delete forgets a cursor. cs.mu is locked.
func (cs *cursors) delete(key cursorKey) {
	if c := cs.byKey[key]; c != nil {
		cs.shares.Add(c.sender, -1)
		delete(cs.byInbox, c.inbox)
		delete(cs.byKey, key)
	}
}

func (cs *cursors) forget(key cursorKey) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.delete(key)
}

// subscribed forgets the cursor of an inbox that appears again: its client has reconnected.
func (cs *cursors) subscribed(inbox failover.Inbox) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if key, ok := cs.byInbox[inbox]; ok {
		cs.delete(key)
	}
}

func (cs *cursors) expire(now time.Time) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for key, c := range cs.byKey {
		if now.Sub(c.used) > cursorKept {
			cs.delete(key)
		}
	}
}

// saveCursor records an entry for the first pull. It precedes the delivery, after which the client
// may be back at once. c.mu is locked.
func (c *consumer) saveCursor(e *jsapi.Entry, tied bool) {
	if !c.inSeries {
		return
	}
	if e.Position.Revision >= c.config.StartSequence {
		c.inSeries = false
		c.set.cursors.forget(c.series)
		return
	}
	p, here := c.pulls[0], offset{after: e.Position}
	if tied {
		here = offset{c.after, digestOf(e.Subject)}
	}
	if c.cursor.from != c.cursor.to && !here.after.After(c.cursor.to.after) { // it is sent for the second time
		c.cursor.from = here
	}
	next := cursor{from: c.cursor.from, to: here, inbox: failover.Inbox{Account: c.id.Account, Subject: p.inbox}, used: time.Now(), sender: c.sender}
	if p.subscribed && p.Batch == 1 { // the entry completes the pull
		next.prompt = p.received.Add(p.timeout() / 2)
	}
	c.set.cursors.save(c.series, next)
}

// timeout is how soon a client can give up on a pull.
func (p *pull) timeout() time.Duration {
	switch {
	case p.NoWait:
		return noWaitTimeout
	case p.Heartbeat > 0:
		return min(p.Expires, 2*p.Heartbeat)
	}
	return p.Expires
}

// skipTied drops the entries of a first page that a cursor has passed, though they share a position with the next one.
func (c *consumer) skipTied(p *page) {
	if c.cursor.from.tied == (digest{}) {
		return
	}
	at := slices.IndexFunc(p.entries, func(e *jsapi.Entry) bool {
		return e.Position == p.entries[0].Position && e.Position.Revision < c.config.StartSequence && digestOf(e.Subject) == c.cursor.from.tied
	})
	c.tied, p.entries = at+1, p.entries[at+1:]
	c.replay.left -= int64(c.tied)
}
