package pipeline

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
)

// Native sends puts and deletes of the native protocol. tokens start the key in a subject, and end in a dot.
func Native(nc *nats.Conn, tokens string) Sender {
	request := func(w Write) *nats.Msg {
		m := &nats.Msg{Subject: api.SubjectPut + tokens + w.Key, Data: w.Value}
		if w.Value == nil {
			m.Subject = api.SubjectDelete + tokens + w.Key
		}
		return m
	}
	return overNATS(nc, request, func(reply *nats.Msg) int64 {
		if api.ParseError(reply.Header, reply.Data) != nil {
			return 0
		}
		revision, _ := strconv.ParseInt(reply.Header.Get(api.HeaderRevision), 10, 64) // "no responders" has none
		return revision
	})
}

// KeyValue sends what PublishAsync sends for puts and deletes. prefix starts their subjects, as in "$KV.app.".
func KeyValue(nc *nats.Conn, prefix string) Sender {
	request := func(w Write) *nats.Msg {
		m := &nats.Msg{Subject: prefix + w.Key, Data: w.Value}
		if w.Value == nil {
			m.Header = nats.Header{"KV-Operation": {"DEL"}}
		}
		return m
	}
	return overNATS(nc, request, func(reply *nats.Msg) int64 {
		var ack struct {
			Sequence int64 `json:"seq"`
		}
		_ = json.Unmarshal(reply.Data, &ack) // an error has no sequence
		return ack.Sequence
	})
}

// overNATS sends the writes through an Exchange.
func overNATS(nc *nats.Conn, request func(Write) *nats.Msg, revision func(reply *nats.Msg) int64) Sender {
	exchange := NewExchange(nc)
	return func(ctx context.Context, writes []Write) {
		requests := make([]*nats.Msg, len(writes))
		for i, w := range writes {
			requests[i] = request(w)
		}
		exchange(ctx, requests, func(i int, reply *nats.Msg) { writes[i].Revision = revision(reply) })
	}
}

// Exchange sends all requests at once, and calls replied for each one that is answered before ctx ends.
type Exchange func(ctx context.Context, requests []*nats.Msg, replied func(i int, reply *nats.Msg))

// NewExchange publishes the requests with replies to one inbox. It ignores a burst during which the
// connection has changed, since order is promised for one connection.
func NewExchange(nc *nats.Conn) Exchange {
	inbox := nats.NewInbox() + "."
	sent := 0
	return func(ctx context.Context, requests []*nats.Msg, replied func(int, *nats.Msg)) {
		reconnects := nc.Stats().Reconnects
		replies, err := nc.SubscribeSync(inbox + "*")
		if err != nil {
			return
		}
		defer func() { _ = replies.Unsubscribe() }() // fails only if the connection is closed
		waiting := map[string]int{}
		for i, m := range requests {
			sent++
			m.Reply = inbox + strconv.Itoa(sent)
			if nc.PublishMsg(m) != nil || nc.Stats().Reconnects != reconnects {
				return
			}
			waiting[m.Reply] = i
		}
		for len(waiting) > 0 {
			reply, err := replies.NextMsgWithContext(ctx)
			if err != nil {
				return
			}
			if i, ok := waiting[reply.Subject]; ok {
				replied(i, reply)
				delete(waiting, reply.Subject)
			}
		}
	}
}
