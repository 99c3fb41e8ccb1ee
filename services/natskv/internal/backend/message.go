package backend

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// While the leader is answering other messages, a message waits for its own answer for at most busySilences times
	// forwarder.silence.
	busySilences = 2
	// repeatWithin is how long after its first attempt a message may be resent. It is shorter than the time for which nodes
	// remember message ids.
	repeatWithin = 12 * time.Second
)

var errOvertaken = api.Errorf(api.KindInternal, "the write was applied out of order, because it or another write of this connection had to be repeated")

// message is a NATS message to the leader: a batch of ordered writes, or a single other call. It may be sent several times, and a
// reply to any attempt completes it.
type message struct {
	calls      []*call // all of the same principal
	bytes      int     // the total size of calls
	msg        *nats.Msg
	sent, last time.Time // when the first and the latest attempt were sent
	term       uint64    // the leader's term at the latest attempt
	repeats    int
}

// send publishes the first attempt of a message.
func (f *forwarder) send(m *message) {
	f.mu.Lock()
	now, answered := time.Now(), f.answered
	f.mu.Unlock()
	for _, c := range m.calls {
		if c.Write && c.MsgID == "" {
			c.MsgID = nuid.Next()
			if !c.MayBeRepeat { // no earlier copy of the write exists, so it may use the current stamp's floor
				c.stamp.Floor = f.stamp().Floor
			}
		}
		if !c.retried && f.deadline(c.Plain, answered).After(c.deadline) { // waiting in a queue that makes progress does not count toward the deadline
			c.deadline = f.deadline(c.Plain, now)
		}
	}
	err := m.encode()
	f.mu.Lock()
	f.lastID++
	id := f.lastID
	m.msg.Reply = f.inbox + strconv.FormatUint(id, 10)
	m.sent, m.last = now, now
	f.sent[id] = m
	attempt := m.attempt()
	f.mu.Unlock()
	if err == nil {
		err = f.conn.PublishMsg(attempt)
	}
	if err != nil {
		f.settleAll(f.take(id, false), api.Errorf(api.KindUnavailable, "cannot forward the request: %v", err))
	}
}

// encode builds m.msg from m.calls. It sets m.msg even if it returns an error.
func (m *message) encode() (err error) {
	first := m.calls[0]
	m.msg = &nats.Msg{Subject: first.Subject, Header: first.header(), Data: first.body}
	if first.ordered() {
		batch := &kvpb.Batch{Parts: make([]*kvpb.BatchPart, len(m.calls))}
		for i, c := range m.calls {
			batch.Parts[i] = kvpb.NewBatchPart(c.Subject, c.header(), c.body)
		}
		m.msg.Subject, m.msg.Header = api.SubjectBatchLeader, protobuf
		m.msg.Data, err = proto.Marshal(batch)
	}
	m.msg.Subject = natsbus.As(first.Principal) + m.msg.Subject
	return err
}

// attempt returns what is published to the leader of m.term. mu is locked.
func (m *message) attempt() *nats.Msg {
	if !m.calls[0].ordered() {
		return m.msg
	}
	header := nats.Header{stamp.HeaderTerm: {strconv.FormatUint(m.term, 10)}}
	maps.Copy(header, m.msg.Header)
	return &nats.Msg{Subject: m.msg.Subject, Reply: m.msg.Reply, Header: header, Data: m.msg.Data}
}

// take removes a message from those in flight, and returns its calls. It returns nil if the message has already been answered or
// given up.
func (f *forwarder) take(id uint64, answered bool) []*call {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.sent[id]
	if m == nil {
		return nil
	}
	delete(f.sent, id)
	box := f.outboxOf(m.calls[0].Principal)
	box.inFlight -= len(m.calls)
	box.inFlightBytes -= m.bytes
	for _, c := range m.calls {
		c.unknown = c.unknown || m.repeats > 0
		c.term, c.oldest = m.term, c.stream.messages[0] == m
	}
	for i, c := range m.calls {
		if s := c.stream; i == 0 || s != m.calls[i-1].stream {
			s.messages = slices.DeleteFunc(s.messages, func(other *message) bool { return other == m })
			if !answered {
				s.term = 0
			}
		}
	}
	if answered {
		f.answered = time.Now()
		f.latency += (f.answered.Sub(m.sent) - f.latency) / 8
	}
	f.wake.Notify()
	return m.calls
}

func (f *forwarder) receive(reply *nats.Msg) {
	id, _ := strconv.ParseUint(reply.Subject[len(f.inbox):], 10, 64) // no message has the id 0
	nobody := reply.Header.Get("Status") == "503"
	refused := api.ParseError(reply.Header, reply.Data)
	calls := f.take(id, !nobody && (refused == nil || !refused.Kind.Retryable()))
	var batch kvpb.Batch
	switch {
	case len(calls) == 0:
	case nobody:
		f.settleAll(calls, errNobody)
	case refused != nil:
		f.settleAll(calls, refused)
	case !calls[0].ordered():
		f.settle(calls[0], reply, nil)
	case proto.Unmarshal(reply.Data, &batch) != nil || len(batch.Parts) != len(calls):
		f.settleAll(calls, api.Errorf(api.KindInternal, "the leader's reply to a batch is malformed"))
	default:
		for i, part := range batch.Parts {
			f.settle(calls[i], &nats.Msg{Header: part.Header(), Data: part.Body}, nil)
		}
	}
}

func (f *forwarder) settleAll(calls []*call, e *api.Error) {
	for _, c := range calls {
		f.settle(c, nil, e)
	}
}

// repeat resends the messages that are due, and ends the attempts that can no longer succeed.
//
// A message is due as soon as there is a new leader. Otherwise it is due after repeatAfter, or later if replies are slow, because
// resending would only add to the load. Only the oldest message of each stream is resent. After a change of the leader, the calls
// in a stream's later messages are queued in the stream again.
func (f *forwarder) repeat(now time.Time) {
	var again []*nats.Msg
	var lost []uint64
	f.mu.Lock()
	term := f.term()
	for _, id := range slices.Sorted(maps.Keys(f.sent)) {
		m := f.sent[id]
		newLeader := term != 0 && term != m.term
		switch {
		case f.expired(m, term, now):
			lost = append(lost, id)
		case !newLeader && now.Sub(m.last) <= max(f.repeatAfter, 3*f.latency):
		case m.overtaken(), newLeader && !m.oldest():
			lost = append(lost, id)
		case m.oldest() && now.Sub(m.sent) < repeatWithin:
			m.repeats++
			m.last, m.term = now, term
			for _, c := range m.calls {
				c.stream.term = 0
			}
			again = append(again, m.attempt())
		}
	}
	f.mu.Unlock()

	for _, m := range again {
		_ = f.conn.PublishMsg(m) // a failure is handled like a lost message
	}
	for _, id := range lost {
		f.settleAll(f.take(id, false), errSilent)
	}
}

// expired reports whether a message has waited long enough for its answer. mu is locked.
func (f *forwarder) expired(m *message, term uint64, now time.Time) bool {
	waited, silent := now.Sub(m.sent), now.Sub(f.answered)
	if term == 0 && silent > f.patience { // writes without a reply subject go on waiting in their stream
		return !slices.ContainsFunc(m.calls, func(c *call) bool { return !c.Plain && c.deadline.After(now) })
	}
	return min(waited, silent) > f.silence || waited > busySilences*f.silence
}

// oldest reports whether none of the message's streams has an earlier message in flight.
func (m *message) oldest() bool {
	return !slices.ContainsFunc(m.calls, func(c *call) bool { return c.stream.messages[0] != m })
}

func (m *message) overtaken() bool {
	return slices.ContainsFunc(m.calls, func(c *call) bool { return c.stream.overtaken(c) })
}
