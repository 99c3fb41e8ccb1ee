package etcdauth

import (
	"container/list"
	"sync"
	"time"
)

// The session cache maps the tokens that clients present to the session tokens that the
// gateway sends to the nodes. Most session tokens do not expire, so this cache decides how long a
// client's token is accepted. Revocation is left to the nodes, which check every request.

// sessionsMax bounds the number of tokens in a sessionCache. Beyond it, the least recently used token is dropped. That token loses
// any extension of its lifetime, and is valid only until the expiry with which it was issued.
const sessionsMax = 1 << 15

// sessionBytesMax bounds the total size of the tokens in a sessionCache. Beyond it, tokens are dropped as for sessionsMax.
const sessionBytesMax = 64 << 20

// cachedSession is what a client's token was exchanged for.
type cachedSession struct {
	// Unverified says that the nodes have refused the client's token, or have not looked at it.
	Unverified bool
	Token      string
	TTL        time.Duration
	Sliding    bool // each use restarts TTL
	// Expiry is when the calls of this session must end; zero if they may outlast TTL.
	Expiry time.Time
}

type sessionEntry struct {
	cachedSession
	key    string
	expiry time.Time
}

// sessionCache holds sessions by client token. The zero value is ready for concurrent use.
type sessionCache struct {
	mu      sync.Mutex
	entries map[string]*list.Element
	order   list.List // of *entry, most recently used first
	bytes   int       // of all keys and tokens
	latest  time.Time // the latest Expiry that was ever added
}

// Use returns the session for a client's token unless that has expired, and extends a
// sliding session.
func (c *sessionCache) Use(token string, now time.Time) (cachedSession, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.entries[token]
	if element == nil {
		return cachedSession{}, false
	}
	e := element.Value.(*sessionEntry)
	if !now.Before(e.expiry) {
		c.remove(element)
		return cachedSession{}, false
	}
	if e.Sliding {
		e.expiry = now.Add(e.TTL)
	}
	c.order.MoveToFront(element)
	return e.cachedSession, true
}

// Add records a session that starts now, and drops the oldest ones that have expired.
func (c *sessionCache) Add(token string, s cachedSession, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.entries[token]; old != nil {
		c.remove(old)
	}
	if s.Expiry.After(c.latest) {
		c.latest = s.Expiry
	}
	c.bytes += len(token) + len(s.Token)
	for last := c.order.Back(); last != nil; last = c.order.Back() {
		if len(c.entries) < sessionsMax && c.bytes <= sessionBytesMax && now.Before(last.Value.(*sessionEntry).expiry) {
			break
		}
		c.remove(last)
	}
	if c.entries == nil {
		c.entries = map[string]*list.Element{}
	}
	c.entries[token] = c.order.PushFront(&sessionEntry{s, token, now.Add(s.TTL)})
}

// AnyExpiring reports whether a session with an Expiry may still be in use, even if it was dropped.
func (c *sessionCache) AnyExpiring(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return now.Before(c.latest)
}

// DropExpiring drops the sessions that have an Expiry.
func (c *sessionCache) DropExpiring() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, element := range c.entries {
		if !element.Value.(*sessionEntry).Expiry.IsZero() {
			c.remove(element)
		}
	}
}

func (c *sessionCache) remove(element *list.Element) {
	e := c.order.Remove(element).(*sessionEntry)
	c.bytes -= len(e.key) + len(e.Token)
	delete(c.entries, e.key)
}
