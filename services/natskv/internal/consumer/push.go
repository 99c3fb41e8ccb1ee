package consumer

import (
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
)

// flowBytes is how much is sent before a flow control request, and how much more before the consumer
// waits for its answer.
const flowBytes = 1 << 20

// push is the state of a push consumer, guarded by its mutex.
type push struct {
	bound     bool // the inbox has a subscriber
	lastSent  time.Time
	unchecked int    // bytes since the last flow control request
	awaited   string // the subject of its answer, while that is missing
	requests  int64
}

func (p *push) stalled() bool { return p.awaited != "" && p.unchecked >= flowBytes }

func (c *consumer) bind(present bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bound, c.active = present, time.Now()
	c.woken.Notify()
}

func (c *consumer) pushed(bytes int) {
	c.lastSent, c.unchecked = time.Time{}, c.unchecked+bytes // heartbeat reads the clock, once per batch
	c.controlFlow()
}

func (c *consumer) controlFlow() {
	if c.config.FlowControl && c.awaited == "" && c.unchecked >= flowBytes {
		c.requests++
		c.unchecked, c.awaited = 0, c.set.FlowPrefix+c.id.Bucket+"."+c.id.Name+"."+strconv.FormatInt(c.requests, 10)
		c.status(c.inbox.Subject, c.awaited, jsapi.Status(100, "FlowControl Request"))
	}
}

// FlowControl takes a client's answer to a flow control request.
func (s *Set) FlowControl(account, subject string) {
	bucket, rest, _ := strings.Cut(strings.TrimPrefix(subject, s.FlowPrefix), ".")
	name, _, _ := strings.Cut(rest, ".")
	c := s.find(ID{account, bucket, name})
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awaited == subject {
		c.awaited = ""
		c.controlFlow()
		c.woken.Notify()
	}
}

// heartbeat sends one if it is due, and returns when the next one is. A node that has lost its
// leader sends none, so that the client notices that the watch may be behind.
func (c *consumer) heartbeat(now, never time.Time) time.Time {
	if c.config.Heartbeat == 0 {
		return never
	}
	if c.lastSent.IsZero() {
		c.lastSent = now
	}
	if now.Sub(c.lastSent) >= c.config.Heartbeat {
		c.lastSent = now
		if c.set.Node.Current() {
			stalled := ""
			if c.stalled() {
				stalled = c.awaited
			}
			c.status(c.inbox.Subject, "", jsapi.Heartbeat(c.sent, stalled))
		}
	}
	return c.lastSent.Add(c.config.Heartbeat)
}
