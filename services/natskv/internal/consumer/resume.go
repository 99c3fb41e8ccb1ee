package consumer

import (
	"crypto/sha256"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

const (
	// cursorKept is how long a cursor stays after its last use.
	cursorKept = time.Hour
	// noWaitTimeout is how long clients wait for the answer to a pull with no_wait.
	noWaitTimeout = time.Second
)

// digest is a hash that replaces a text in a map key, so that a client cannot make the key large.
type digest [sha256.Size]byte

func digestOf(parts ...string) digest { return sha256.Sum256([]byte(strings.Join(parts, " "))) }

// offset says how far a consumer has got, even among tied entries. Entries are tied if they have the same
// position, which happens only to keys that were restored from a backup.
type offset struct {
	// after is the position up to which all entries were sent.
	after api.Position
	// tied is the digest of the subject of the last sent entry with the next position, or zero for none.
	tied digest
}

// A cursor carries a client's progress within one revision from one consumer to the next. It lets the client get through a
// revision that has more entries than the client pulls at once.
//
// Next and Fetch of nats.go's ordered consumer create a new consumer for each pull: a series named PREFIX_1, PREFIX_2 and so on.
// Each consumer asks to start after the last revision that the client has seen, and is sent that revision again (see
// startPosition). Without a cursor, the client would get the same entries for ever.
//
// For example, revision 6 has one entry, and revision 7 has four (7.0 to 7.3). The client has seen 6.0 when it calls Next. The
// first entry of a repeated revision is always skipped (see skipSeen):
//
//	consumer  start sequence  cursor's from  skips  sends  cursor afterwards
//	PREFIX_1  7               none           6.0    7.0    none, because the start sequence will change
//	PREFIX_2  8               none           7.0    7.1    from 7.0, to 7.1
//	PREFIX_3  8               7.1                   7.2    from 7.1, to 7.2
//
// No client confirms that it has received an entry. But if PREFIX_3 is created before the pull of PREFIX_2 could have timed out,
// the client must have received 7.1. If PREFIX_3 is created later, it starts at the cursor's from, and sends 7.1 once more. That
// second delivery counts as received, so a slow client still advances.
//
// A client that reconnects, or pulls twice from one consumer, loses its cursor. It gets the revision from
// the beginning again.
type cursor struct {
	// from is where the client's next consumer starts. Invariant: from is at or before the field to.
	from offset
	// to is the last entry that was sent.
	to offset
	// If the client creates its next consumer before confirmBy, it must have received all entries up to and including the one in
	// the field to. confirmBy is zero if there is no such time.
	confirmBy time.Time
	// inbox is the reply subject of the pull that got the last entry.
	inbox  announcedInbox
	used   time.Time
	sender fair.Sender
}

// cursorKey identifies a cursor. The consumers that a client creates one after another (see cursor) have the same key while they
// are reading the same revision.
type cursorKey struct {
	// series is the digest of the prefix of the consumers' names, and of their identity: the account, the
	// client's inbox and the filters.
	series digest
	start  int64 // their start sequence
}

// cursors has the cursors of a node, and may be used from any goroutine. Each cursor takes one unit of its
// sender's share.
type cursors struct {
	shares *fair.Pool
	mu     sync.Mutex
	byKey  map[cursorKey]*cursor
	// byInbox finds a cursor by its inbox.
	byInbox map[announcedInbox]cursorKey
}

// cursorKey returns the key of the consumer's cursor. It returns false if the consumer cannot be one of the series that nats.go
// creates, one consumer for each pull.
func (c *consumer) cursorKey() (cursorKey, bool) {
	prefix := strings.TrimRight(c.id.Name, "0123456789")
	if c.config.StartSequence <= 1 || c.config.Push() || c.config.Acknowledged() || c.config.Durable != "" || !strings.HasSuffix(prefix, "_") {
		return cursorKey{}, false
	}
	return cursorKey{digestOf(string(c.identity[:]), prefix), c.config.StartSequence}, true
}

// resume returns the cursor at which a client's next consumer starts.
func (cs *cursors) resume(key cursorKey, now time.Time) (next cursor, found bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	last := cs.byKey[key]
	if last == nil {
		return next, false
	}
	last.used = now
	if now.Before(last.confirmBy) {
		last.from = last.to
	}
	return *last, true
}

// save replaces the cursor with the given key. A sender that has used up its share of cursors is left without a cursor.
func (cs *cursors) save(key cursorKey, c cursor) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.delete(key)
	_, ok := cs.shares.Take(c.sender, 1)
	if ok {
		cs.byKey[key], cs.byInbox[c.inbox] = &c, key
	}
}

// delete forgets a cursor. cs.mu is locked.
func (cs *cursors) delete(key cursorKey) {
	c := cs.byKey[key]
	if c != nil {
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

// subscribed forgets the cursor of an inbox that gets a subscriber again, which means that its client has reconnected.
func (cs *cursors) subscribed(inbox announcedInbox) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	key, ok := cs.byInbox[inbox]
	if ok {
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

// saveCursor records in the client's cursor that an entry goes to the first waiting pull. It is called before the delivery,
// because the client may create the next consumer as soon as it has the entry. c.mu is locked.
func (c *consumer) saveCursor(e *jsapi.Entry, tied bool) {
	if !c.inSeries {
		return
	}
	if e.Position.Revision >= c.config.StartSequence { // the next consumer will have another start sequence
		c.inSeries = false
		c.set.cursors.forget(c.series)
		return
	}
	p, here := c.pulls[0], offset{after: e.Position}
	if tied {
		here = offset{c.after, digestOf(e.Subject)}
	}
	sentBefore := c.cursor.from != c.cursor.to && !here.after.After(c.cursor.to.after)
	if sentBefore {
		c.cursor.from = here
	}
	next := cursor{from: c.cursor.from, to: here, inbox: announcedInbox{Account: c.id.Account, Subject: p.inbox}, used: time.Now(), sender: c.sender}
	if p.subscribed && p.Batch == 1 { // the entry completes the pull
		// The client started its timeout before this node received the pull. Allow half of the timeout for that delay.
		next.confirmBy = p.received.Add(p.timeout() / 2)
	}
	c.set.cursors.save(c.series, next)
}

// timeout returns the shortest time after which a client may give up on a pull.
func (p *pull) timeout() time.Duration {
	switch {
	case p.NoWait:
		return noWaitTimeout
	case p.Heartbeat > 0:
		return min(p.Expires, 2*p.Heartbeat)
	}
	return p.Expires
}

// skipTied handles a first page that begins with several entries of the same position. It drops those entries up to and including
// the one that the cursor names, which the client has already got. If the page lacks that entry, it drops none.
func (c *consumer) skipTied(p *page) {
	if c.cursor.from.tied == (digest{}) {
		return
	}
	at := slices.IndexFunc(p.entries, func(e *jsapi.Entry) bool {
		return e.Position == p.entries[0].Position && e.Position.Revision < c.config.StartSequence && digestOf(e.Subject) == c.cursor.from.tied
	})
	c.tied = at + 1
	p.entries = p.entries[c.tied:]
	c.replay.left -= int64(c.tied)
}
