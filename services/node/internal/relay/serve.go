package relay

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/resend"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Relayed is a request that a relay has sent to this node.
type Relayed struct {
	Record
	Origin
}

// Origin is where the answer to a relayed request goes.
type Origin struct {
	here    *Relay // of this node
	subject string // for the answers to the relay that has sent the request
	id      uint64
	reply   string // the client's reply subject
	addedID bool
}

// Answer sends the answer to a relayed request.
//
// If its relay is gone, the answer goes straight to the client, which may have reconnected to another node, and may still wait
// for a lock. An error that describes only this attempt is dropped then, because an earlier one may have taken effect.
func (o Origin) Answer(m *nats.Msg) {
	if o.here.Clients.Interest(o.subject) {
		o.here.answers.add(o.subject, &Record{attempt: o.id, Header: m.Header, Data: m.Data})
		return
	}
	passed := []resend.Outcome{resend.Succeeded, resend.Omitted, resend.Failed, resend.Interrupted}
	if slices.Contains(passed, outcomeOf(m.Header, m.Data)) {
		o.here.passOn(o.reply, o.addedID, m)
	}
}

// Serve serves a frame of requests from another node's relay.
func (r *Relay) Serve(m *nats.Msg) { r.serve(m.Header.Get(headerAnswers), m.Data) }

func (r *Relay) serve(answersTo string, frame []byte) {
	var requests []Relayed
	for size := len(frame); len(frame) > 0; {
		q, rest, err := cutRecord(frame)
		if err != nil { // the remaining calls expire at their relay
			break
		}
		if len(q.Data) < size/4 { // a request that waits must not keep the others in memory
			q.Data = bytes.Clone(q.Data)
		}
		requests, frame = append(requests, Relayed{q, Origin{r, answersTo, q.attempt, q.Reply, q.AddedID != ""}}), rest
	}
	r.Node.ServeRelayed(requests)
}

// outbox gathers the answers to each relay in a frame, until its goroutine gets to send them.
type outbox struct {
	conn *nats.Conn
	wake wait.Signal

	mu     sync.Mutex
	frames map[string][]byte // by subject
}

func (o *outbox) add(subject string, answer *Record) {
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
func (o *outbox) run(ctx context.Context) {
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

func (o *outbox) publish(subject string, frame []byte) {
	_ = o.conn.Publish(subject, frame) // fails only if the connection is closing
}
