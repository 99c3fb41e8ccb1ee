package relay

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/wire"
)

// While gatherFrom writes are unanswered, frames are sent an eighth of the leader's latency apart, but at most gatherMax. Without
// that pause, most frames would have one request.
const (
	gatherFrom = 4
	gatherMax  = 4 * time.Millisecond
)

func (r *Relay) gatherTime() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Lane != wire.LaneOrdered || r.queue.InFlight() < gatherFrom {
		return 0
	}
	return min(r.latency/8, gatherMax)
}

// send passes on the calls that can be sent now.
func (r *Relay) send() {
	r.sending.Lock()
	defer r.sending.Unlock()
	r.mu.Lock()
	now := r.now()
	to, attempts := r.queue.Send(now)
	r.unsentBytes, r.inSend = 0, len(attempts) > 0
	r.mu.Unlock()
	if len(attempts) == 0 {
		return
	}
	frame, first := r.frame[:0], attempts[0].ID
	for i, a := range attempts {
		c := &a.Request
		c.record.attempt, c.record.Waited = a.ID, time.Duration(now-c.arrived)
		frame = c.record.appendTo(frame)
		if a.RepeatUntil == 0 {
			c.record.Data = nil
		}
		if i == len(attempts)-1 || len(frame)+len(attempts[i+1].Request.record.Data) >= frameBytes {
			r.sendFrame(to, frame, first, a.ID)
			frame, first = frame[:0], a.ID+1
		}
	}
	if cap(frame) <= 2*frameBytes {
		r.frame = frame
	}
	r.mu.Lock()
	r.inSend = false
	r.mu.Unlock()
}

// headerAnswers names the subject for the answers to a frame.
const headerAnswers = "Relay-Answers"

// sendFrame sends the attempts from first to last. It does not retain frame.
func (r *Relay) sendFrame(to string, frame []byte, first, last uint64) {
	if to == r.Name { // at once, so that no later request overtakes these
		r.serve(r.answersTo, append([]byte(nil), frame...))
		return
	}
	m := &nats.Msg{
		Subject: natsbus.Relay(to, r.Lane.String()), Reply: fmt.Sprintf("%s%d.%d", r.refusalsTo, first, last),
		Header: nats.Header{headerAnswers: {r.answersTo}}, Data: frame,
	}
	if errors.Is(r.conn.PublishMsg(m), nats.ErrMaxPayload) { // any other error means that the connection is closing
		r.refuse(first, last, api.Errorf(api.KindTooLarge, "the request takes %d bytes, more than a node can pass to the leader", len(frame)))
	}
}

// takeRefusal handles the reply to a frame that was not served: no node has received it, or the leader's queue was full.
func (r *Relay) takeRefusal(m *nats.Msg) {
	var first, last uint64
	if _, err := fmt.Sscanf(m.Subject[len(r.refusalsTo):], "%d.%d", &first, &last); err != nil || last-first > frameBytes {
		return
	}
	if e := api.ParseError(m.Header, m.Data); e != nil {
		r.refuse(first, last, e)
	} else {
		r.refuse(first, last, member.ErrNoLeader("request"))
	}
}

// refuse answers the attempts from first to last with an error, after which they have had no effect.
func (r *Relay) refuse(first, last uint64, err error) {
	outcome := resend.Refused
	if api.KindOf(err) == api.KindNoLeader {
		outcome = resend.NotLeader
	}
	for id := first; id <= last; id++ {
		switch c, verdict := r.settle(id, outcome); verdict {
		case resend.Answer:
			r.fail(c, err)
		default:
			r.finish(c, verdict, nil)
		}
	}
}

// takeAnswers handles a frame of answers.
func (r *Relay) takeAnswers(m *nats.Msg) {
	for frame := m.Data; len(frame) > 0; {
		a, rest, err := cutRecord(frame)
		if err != nil { // the remaining calls expire
			return
		}
		outcome := outcomeOf(a.Header, a.Data)
		if outcome == resend.Omitted {
			r.rememberOmitted(&a)
		}
		c, verdict := r.settle(a.attempt, outcome)
		r.finish(c, verdict, &nats.Msg{Header: a.Header, Data: a.Data})
		frame = rest
	}
}

// rememberOmitted keeps an answer without results, in case no other attempt brings them.
func (r *Relay) rememberOmitted(a *Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.queue.Awaiting(a.attempt); c != nil {
		c.Request.omitted = &nats.Msg{Header: a.Header, Data: bytes.Clone(a.Data)}
	}
}

// settle records the outcome of an attempt. The call is nil if the verdict is resend.Pending.
func (r *Relay) settle(attempt uint64, outcome resend.Outcome) (*call, resend.Verdict) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	c, verdict := r.queue.Answered(now, attempt, outcome)
	if c == nil {
		return nil, verdict
	}
	r.latency += (time.Duration(now-c.Request.arrived) - r.latency) / 8
	return &c.Request, verdict
}
