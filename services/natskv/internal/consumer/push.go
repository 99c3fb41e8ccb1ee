package consumer

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/protocol/natskv/jsapi"
)

// flowBytes is how many bytes a push consumer sends before each flow control request. It is also how many more bytes the consumer
// sends before it waits for the client's answer to that request.
const flowBytes = 1 << 20

// repeatedEntryBytes is the least that an entry counts for flow control while a resumed watch repeats a revision.
// Some clients drop what exceeds a buffer of 1,000 entries, and then resume at the same revision again: see
// startPosition. They get past a large revision only if they are never that far behind, so this allows 512 entries.
const repeatedEntryBytes = flowBytes / 256

// push is the state of a push consumer. The consumer's mutex guards it.
//
// Flow control keeps a slow client at most about twice flowBytes behind. After the first megabyte, the consumer sends a flow
// control request, which the client answers once it has processed all earlier messages. The consumer sends a second megabyte
// meanwhile, and then stalls until the answer arrives. The answer triggers the next flow control request at once.
type push struct {
	// bound says that the inbox has a subscriber.
	bound bool
	// lastSent is when the last entry or heartbeat was sent. A delivery sets it to zero, and heartbeat
	// then fills in the time. That saves reading the clock for each entry.
	lastSent time.Time
	// bytesSinceRequest counts the bytes that were sent after the last flow control request.
	bytesSinceRequest int
	// averageBytes is a moving average of what the deliveries have counted for flow control.
	averageBytes int
	// awaitedReply is the reply subject of the last flow control request until the client has answered, and otherwise empty. At
	// most one such request is unanswered.
	awaitedReply string
	// flowRequests counts the flow control requests, which makes their reply subjects unique.
	flowRequests int64
}

// stalled reports whether the consumer must wait for the answer to its flow control request.
func (p *push) stalled() bool { return p.awaitedReply != "" && p.bytesSinceRequest >= flowBytes }

// entriesBeforeStall estimates how many entries the consumer can send before it must wait for its client. It returns 0 if that is
// unknown or unlimited.
func (c *consumer) entriesBeforeStall() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awaitedReply == "" {
		return 0
	}
	return int64(max(0, flowBytes-c.bytesSinceRequest)/c.averageBytes + 1)
}

// bind records whether the inbox has a subscriber.
func (c *consumer) bind(present bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bound, c.activeAt = present, time.Now()
	c.woken.Notify()
}

// chargePush counts a delivered entry. c.mu is locked.
func (c *consumer) chargePush(revision int64, bytes int) {
	if revision < c.config.StartSequence {
		bytes = max(bytes, repeatedEntryBytes)
	}
	c.lastSent = time.Time{}
	c.bytesSinceRequest += bytes
	c.averageBytes = (3*cmp.Or(c.averageBytes, bytes) + bytes) / 4
	c.controlFlow()
}

// controlFlow sends a flow control request if one is due. c.mu is locked.
func (c *consumer) controlFlow() {
	if c.config.FlowControl && c.awaitedReply == "" && c.bytesSinceRequest >= flowBytes {
		c.flowRequests++
		c.bytesSinceRequest = 0
		c.awaitedReply = c.set.FlowPrefix + c.id.Bucket + "." + c.id.Name + "." + strconv.FormatInt(c.flowRequests, 10)
		c.sendStatus(c.inbox.Subject, c.awaitedReply, jsapi.Status(100, "FlowControl Request"))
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
	if c.awaitedReply == subject {
		c.awaitedReply = ""
		c.controlFlow()
		c.woken.Notify()
	}
}

// heartbeat sends a heartbeat if one is due, and returns the time of the next heartbeat. If the consumer has no heartbeats, it
// returns the argument named never. A node that has lost its leader sends no heartbeats, so that the client notices that the
// watch may be behind. c.mu is locked.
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
				stalled = c.awaitedReply
			}
			c.sendStatus(c.inbox.Subject, "", jsapi.Heartbeat(c.sent, stalled))
		}
	}
	return c.lastSent.Add(c.config.Heartbeat)
}
