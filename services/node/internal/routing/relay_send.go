package routing

import (
	"errors"
	"fmt"
	"maps"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api"
)

// send passes on the calls that can be sent now. The caller holds mu, which send releases meanwhile.
//
// Only one goroutine sends at a time, which keeps the order of the calls. Any other leaves its calls to that one, and does not wait
// for it: it may be that goroutine itself, in the callback of a request that this node has answered at once.
func (r *Relay) send() {
	if r.sendAgain = true; r.sending {
		return
	}
	r.sending = true
	for r.sendAgain {
		r.sendAgain = false
		to, term := r.queue.Leader()
		requests := r.due(term)
		if len(requests) == 0 {
			break
		}
		r.mu.Unlock()
		if to == r.Name {
			r.serveOwn(requests)
		} else {
			r.sendFrames(to, term, requests)
		}
		clear(requests)
		r.mu.Lock()
	}
	r.sending = false
}

// outgoingMax bounds the capacity that Relay.outgoing keeps.
const outgoingMax = 256

// due returns the attempts to make now. They are copies, so they can be read without mu.
func (r *Relay) due(term uint64) []Relayed {
	r.unsentBytes = 0
	requests := r.outgoing[:0]
	for _, a := range r.queue.Send(r.now()) {
		c := &a.Request
		if c.sent++; a.AddID {
			c.record.AddedID, c.idFloor = r.Node.NewID()
		}
		if a.Repeat {
			c.record.AddedIDFloor = c.idFloor
		}
		c.record.attempt, c.record.Waited, c.claimed = a.ID, a.Waited, a.Waits && a.Repeat
		if c.waitEnded {
			c.record.Waited = max(a.Waited, c.lockWait)
		}
		if c.retries == RetryOverloaded { // no client is waiting, so the leader may take its usual time
			c.record.Waited = 0
		}
		requests = append(requests, Relayed{RelayRecord: c.record, RelayOrigin: RelayOrigin{here: r, id: a.ID}, Term: term, Op: c.op, Sender: c.sender})
	}
	if cap(requests) <= outgoingMax {
		r.outgoing = requests
	}
	return requests
}

// serveOwn passes requests to this node, which is the leader.
func (r *Relay) serveOwn(requests []Relayed) {
	for i := range requests {
		if q := &requests[i]; q.AddedID != "" { // the node adds the id to the header
			header := nats.Header{}
			maps.Copy(header, q.Header)
			q.Header = header
		}
	}
	r.Node.ServeRelayed(requests)
}

func (r *Relay) sendFrames(to string, term uint64, requests []Relayed) {
	frame, first := r.frame[:0], requests[0].attempt
	for i := range requests {
		q := &requests[i]
		if q.Op.Ordered {
			q.Header = ordered(q.Header)
		}
		frame = q.appendTo(frame)
		if i == len(requests)-1 || len(frame)+len(requests[i+1].Data) >= frameBytes {
			r.sendFrame(to, term, frame, first, q.attempt)
			frame, first = frame[:0], q.attempt+1
		}
	}
	if cap(frame) <= 2*frameBytes {
		r.frame = frame
	}
}

// onlyOrdered is shared, and must not be modified.
var onlyOrdered = nats.Header{api.HeaderOrdered: {"true"}}

// ordered returns h with api.HeaderOrdered. Without it, a former leader of 0.10.0 would forward writes out of order.
func ordered(h nats.Header) nats.Header {
	if len(h) == 0 {
		return onlyOrdered
	}
	h = maps.Clone(h)
	maps.Copy(h, onlyOrdered)
	return h
}

// headerAnswers names the subject for the answers to a frame.
const headerAnswers = "Relay-Answers"

// sendFrame sends the attempts from first to last. It does not retain frame.
func (r *Relay) sendFrame(to string, term uint64, frame []byte, first, last uint64) {
	m := &nats.Msg{
		Subject: natsbus.Relay(to, r.Lane.String()), Reply: fmt.Sprintf("%s%d.%d", r.refusalsTo, first, last),
		Header: nats.Header{headerAnswers: {r.answersTo}, stamp.HeaderTerm: {strconv.FormatUint(term, 10)}}, Data: frame,
	}
	if errors.Is(r.conn.PublishMsg(m), nats.ErrMaxPayload) { // any other error means that the connection is closing
		r.refuse(first, last, api.Errorf(api.KindTooLarge, "the request takes %d bytes, more than a node can pass to the leader", len(frame)))
	}
}
