package routing

import (
	"bytes"
	"context"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/stamp"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/fair"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/wire"
)

// Relayed is a request that a relay has sent to this node.
type Relayed struct {
	RelayRecord
	RelayOrigin
	// Term is the only Raft term in which a write may be proposed. It is 0 if the relay has named none.
	Term uint64
	// Op and Sender are set if the relay is this node's.
	Op     *wire.Operation
	Sender fair.Sender
}

// RelayOrigin is where the answer to a relayed request goes.
type RelayOrigin struct {
	here    *Relay // of this node
	subject string // for the answers to the relay that has sent the request; empty if that is here
	id      uint64
	reply   string // the client's reply subject
	addedID bool
}

// Answer sends the answer to a relayed request of an operation. read says that the request has turned out to write nothing.
//
// If its relay is gone, the answer goes straight to the client, which may have reconnected to another node, and may still wait
// for a lock. An error that describes only this attempt is dropped then, because an earlier one may have taken effect. A client that
// has got a lock is also told directly if its relay's node does not respond, because that node sends its clients away.
func (o RelayOrigin) Answer(op *wire.Operation, m *nats.Msg, read bool) {
	r, answer := o.here, &RelayRecord{attempt: o.id, Header: m.Header, Data: m.Data, Read: read}
	if o.subject == "" {
		r.takeAnswer(answer)
		return
	}
	listening := r.Clients.HasSubscription(o.subject)
	if listening {
		r.answers.add(o.subject, answer)
		if !op.Claims() || r.Node.Reachable(natsbus.RelayServer(o.subject)) {
			return
		}
	}
	switch outcome, _ := outcomeOf(answer); {
	case outcome == resend.Interrupted && listening, outcome == resend.Refused, outcome == resend.Uncertain, outcome == resend.Deferred:
		return
	case outcome == resend.Interrupted && o.addedID:
		m = &nats.Msg{Header: errUnknown.Header(), Data: errUnknown.Body()}
	case o.addedID:
		delete(m.Header, api.HeaderDuplicate)
	}
	r.reply(o.reply, m)
}

// Serve serves a frame of requests from another node's relay.
func (r *Relay) Serve(m *nats.Msg) {
	answersTo, term := m.Header.Get(headerAnswers), stamp.TermOf(m.Header)
	if answersTo == "" {
		return
	}
	var requests []Relayed
	for frame := m.Data; len(frame) > 0; {
		q, rest, err := cutRecord(frame)
		if err != nil { // the remaining calls expire at their relay
			break
		}
		if len(q.Data) < len(m.Data)/4 { // a request that waits must not keep the others in memory
			q.Data = bytes.Clone(q.Data)
		}
		requests, frame = append(requests, Relayed{RelayRecord: q, RelayOrigin: RelayOrigin{r, answersTo, q.attempt, q.Reply, q.AddedID != ""}, Term: term}), rest
	}
	r.Node.ServeRelayed(requests)
}

// relayOutbox gathers the answers to each relay in a frame, until its goroutine gets to send them.
type relayOutbox struct {
	conn *nats.Conn
	wake wait.Signal

	mu     sync.Mutex
	frames map[string][]byte // by subject
}

func (o *relayOutbox) add(subject string, answer *RelayRecord) {
	if len(answer.Data) >= frameBytes { // beside other answers, it could exceed the limit of a message
		o.publish(subject, answer.appendTo(nil))
		return
	}
	o.mu.Lock()
	frame := answer.appendTo(o.frames[subject])
	full := len(frame) >= frameBytes
	if o.frames[subject] = frame; full {
		delete(o.frames, subject)
	}
	o.mu.Unlock()
	if full {
		o.publish(subject, frame)
	} else {
		o.wake.Notify()
	}
}

// run sends the frames until ctx ends.
func (o *relayOutbox) run(ctx context.Context) {
	frames := map[string][]byte{}
	for running := true; running; {
		select {
		case <-ctx.Done():
			running = false
		case <-o.wake:
		}
		o.mu.Lock()
		frames, o.frames = o.frames, frames
		o.mu.Unlock()
		for subject, frame := range frames {
			o.publish(subject, frame)
		}
		clear(frames)
	}
}

func (o *relayOutbox) publish(subject string, frame []byte) {
	_ = o.conn.Publish(subject, frame) // fails only if the connection is closing
}
