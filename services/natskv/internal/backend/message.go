package backend

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/natsbus"
)

const (
	// An unanswered message is sent again as soon as there is another leader. Otherwise it waits for
	// repeatAfter, or longer if answers are slow: repeating would only add to the load.
	repeatAfter = 2 * time.Second
	// busyPatience replaces patience while other messages are being answered.
	busyPatience = 30 * time.Second
)

var errOvertaken = api.Errorf(api.KindInternal, "a repeat of the write was applied after a later write of this connection")

// message is a batch, or one call by itself. An answer to any of its attempts counts.
type message struct {
	calls      []*call // of one principal
	bytes      int     // of calls
	msg        *nats.Msg
	sent, last time.Time // of the first attempt and of the latest
	term       uint64    // at the latest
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
		}
		if !c.retried && answered.Add(patience).After(c.deadline) { // the time in a queue that moves does not count
			c.deadline = now.Add(patience)
		}
	}
	err := m.encode()
	f.mu.Lock()
	f.lastID++
	id := f.lastID
	m.msg.Reply = f.inbox + strconv.FormatUint(id, 10)
	m.sent, m.last, m.term = now, now, f.term()
	f.sent[id] = m
	f.mu.Unlock()
	if err == nil {
		err = f.conn.PublishMsg(m.msg)
	}
	if err != nil {
		f.settleAll(f.take(id, false), api.Errorf(api.KindUnavailable, "cannot forward the request: %v", err))
	}
}

// encode sets m.msg, also if it fails.
func (m *message) encode() (err error) {
	first := m.calls[0]
	m.msg = &nats.Msg{Subject: first.Subject, Header: first.header(), Data: first.body}
	if len(m.calls) > 1 {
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

// take returns the calls of a message, unless it has been answered or given up.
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
	case len(calls) == 1:
		f.settle(calls[0], reply, nil)
	case proto.Unmarshal(reply.Data, &batch) != nil || len(batch.Parts) != len(calls):
		f.settleAll(calls, api.Errorf(api.KindInternal, "the leader's reply to a batch is malformed"))
	default:
		late := appliedLate(calls, batch.Parts)
		for i, part := range batch.Parts {
			f.settle(calls[i], &nats.Msg{Header: part.Header(), Data: part.Body}, late[i])
		}
	}
}

func (f *forwarder) settleAll(calls []*call, e *api.Error) {
	for _, c := range calls {
		f.settle(c, nil, e)
	}
}

// appliedLate returns an error for each write of a batch that was applied after a later write of its
// stream. That happens if a leader refuses one part and applies the next, its reply is lost, and the
// repeated batch succeeds. Such a write is not acknowledged, since that would promise its order.
func appliedLate(calls []*call, replies []*kvpb.BatchPart) map[int]*api.Error {
	if !slices.ContainsFunc(calls, func(c *call) bool { return c.unknown }) {
		return nil
	}
	late := map[int]*api.Error{}
	lowest := map[*stream]int64{} // the lowest revision of the later writes that were repeated
	for i, c := range slices.Backward(calls) {
		var written kvpb.BucketWriteResponse
		if api.ParseError(replies[i].Header(), replies[i].Body) != nil || proto.Unmarshal(replies[i].Body, &written) != nil {
			continue
		}
		revision, found := lowest[c.stream]
		if found && revision < written.Revision {
			late[i] = errOvertaken
		} else if c.unknown {
			lowest[c.stream] = written.Revision
		}
	}
	return late
}

// repeat sends the messages again that are due, and gives up those whose time is up.
func (f *forwarder) repeat(now time.Time) {
	var again []*nats.Msg
	var lost []uint64
	f.mu.Lock()
	term, stalled := f.term(), now.Sub(f.answered) > patience
	for _, id := range slices.Sorted(maps.Keys(f.sent)) {
		switch m := f.sent[id]; {
		case m.expired(now) && (stalled || now.Sub(m.sent) > busyPatience):
			lost = append(lost, id)
		case term != 0 && term != m.term, now.Sub(m.last) > max(repeatAfter, 3*f.latency):
			m.repeats++
			m.last, m.term = now, term
			again = append(again, m.msg)
		}
	}
	f.mu.Unlock()

	for _, m := range again {
		_ = f.conn.PublishMsg(m) // as if it were lost
	}
	for _, id := range lost {
		f.settleAll(f.take(id, false), errSilent)
	}
}

// expired reports whether the time of all calls is up.
func (m *message) expired(now time.Time) bool {
	return !slices.ContainsFunc(m.calls, func(c *call) bool { return c.deadline.After(now) })
}
