package backend

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/removals"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
)

const (
	// waitingBytesMax bounds the bytes of a single sender's unanswered writes, retries and reads at other nodes. Each counts with
	// callBytes of overhead, or with goroutineBytes if it is no write. Large requests may use up to fair.BurstBytes, if that is more.
	waitingBytesMax = 64 << 20
	callBytes       = 256
	goroutineBytes  = 4 << 10
	// lastAttempt is the time that must be left until a call's deadline for the call to be retried after a refusal.
	lastAttempt = 400 * time.Millisecond
	// retryPause is the delay before a refused call is retried.
	retryPause = 50 * time.Millisecond
)

var (
	errBacklog = api.Errorf(api.KindOverloaded, "this client has more requests waiting for the leader than its share: try again later")
	errNobody  = api.Errorf(api.KindNoLeader, "no node accepted the request: check that a majority of the nodes is running")
	errSilent  = api.Errorf(api.KindTimeout, "no node responded")
)

// admit charges a call to its sender, unless that is done. It reports false, and charges nothing, if the sender has used up its share.
func (b *Backend) admit(c *call) bool {
	if c.charged > 0 {
		return true
	}
	size := int64(len(c.body) + c.exclusiveBytes + callBytes)
	if !c.Write {
		size += goroutineBytes
	}
	own, ok := b.bytes.Take(c.Sender, size)
	if !ok {
		return false
	}
	if c.charged = size; own > waitingBytesMax && len(c.body) <= fair.LargeBytes {
		b.release(c)
		return false
	}
	return true
}

func (b *Backend) release(c *call) {
	if c.charged > 0 {
		b.bytes.Add(c.Sender, -c.charged)
		c.charged = 0
	}
}

// attempt passes a call to this node, or to another one if this node answers no reads.
func (b *Backend) attempt(c *call) {
	m := &nats.Msg{Subject: c.Subject, Header: c.header(), Data: c.body}
	if c.Write || !c.Sender.New() { // see call.sender
		m.Reply = c.Reply
	}
	if c.Timeout > 0 {
		m.Header = maps.Clone(m.Header)
		m.Header.Set(api.HeaderTimeout, c.Timeout.String())
	}
	switch {
	case b.submit(c.Principal, m, func(reply *nats.Msg) { b.settle(c, reply, api.ParseError(reply.Header, reply.Data)) }):
	case b.admit(c):
		go b.readElsewhere(c)
	default:
		c.fail(errBacklog)
	}
}

// readElsewhere has another node answer a read. A node that hangs may get it, so it is sent again, each time with a longer timeout.
func (b *Backend) readElsewhere(c *call) {
	m := &nats.Msg{Subject: natsbus.As(c.Principal) + c.Subject, Header: c.header(), Data: c.body}
	for timeout := b.timing.LeaderWait(); timeout < 2*b.timing.Request(); timeout *= 2 {
		switch reply, err := b.conn.RequestMsg(m, timeout); {
		case err == nil:
			b.settle(c, reply, api.ParseError(reply.Header, reply.Data))
			return
		case !errors.Is(err, nats.ErrTimeout):
			b.settle(c, nil, errNobody)
			return
		}
	}
	b.settle(c, nil, errSilent)
}

// settle handles the outcome of an attempt: a reply, or the error e unless that is nil. It ends the call, or retries it.
func (b *Backend) settle(c *call, reply *nats.Msg, e *api.Error) {
	if e != nil && c.mayRetry(e) && b.admit(c) {
		time.AfterFunc(retryPause, func() { b.attempt(c) })
		return
	}
	if c.stream != nil {
		b.leave(c)
	} else {
		b.release(c)
	}
	if e != nil {
		c.fail(e)
		return
	}
	c.done(reply, nil)
}

// mayRetry reports whether another attempt is safe and may succeed.
func (c *call) mayRetry(e *api.Error) bool {
	switch {
	case c.Subject == api.SubjectBucketWrite: // the relay retries it, in its order
		return false
	case c.Subject == api.SubjectBucketPurge && removals.Refused(e): // purgeInTurn retries it, after it has set Before
		return false
	case e.Kind == api.KindOverloaded, c.Write && e.Kind.Unknown():
		return false
	}
	return e.Kind.Retryable() && time.Until(c.deadline) >= lastAttempt
}

// fail ends a call with an error. If a write may have taken effect, the error says so.
func (c *call) fail(e *api.Error) {
	if c.Write && e.Kind.Unknown() {
		e = &api.Error{Kind: api.KindTimeout, Message: fmt.Sprintf("the write may have taken effect: read the key before sending it again (%v)", e)}
	}
	c.done(nil, e)
}
