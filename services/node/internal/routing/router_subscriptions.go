package routing

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/wire"
)

const (
	// queueNodes is the queue group for the requests that any one node can answer.
	queueNodes = "nodes"
	// subscriptionPendingMessages and subscriptionPendingBytes bound the messages that wait in a subscription for its handler.
	// nats.go drops further messages, and their clients time out.
	//
	// The number of messages is large because, after a stall, the NATS server reads the sockets of all clients faster than the
	// clients can be paused or refused. It has room for 64 full windows of flow control. A small message takes about 256 bytes,
	// so both limits allow the same amount of memory.
	subscriptionPendingMessages = 262_144
	subscriptionPendingBytes    = 64 << 20
)

// subscribeNamed subscribes to the requests whose subject ends in this node's name.
func (s *Router) subscribeNamed() ([]*nats.Subscription, error) {
	subs, err := s.take(wire.Status, "", api.SubjectStatus+"."+s.name, "", s.handler.ServeStatus)
	if err != nil {
		return subs, err
	}
	defragment := func(m *nats.Msg) { s.handler.ServeRequest(wire.Defragment, m) }
	more, err := s.take(wire.Defragment, "", api.SubjectDefragment+s.name, "", defragment)
	return append(subs, more...), err
}

// subscribeShared joins the queue group for the requests that any node answers, whatever its state.
func (s *Router) subscribeShared() ([]*nats.Subscription, error) {
	subs, err := s.take(wire.Status, "", api.SubjectStatus, queueNodes, s.handler.ServeStatus)
	if err != nil {
		return subs, err
	}
	unknown, err := s.listen(s.conn, natsbus.SubjectUnknown+">", queueNodes, s.unknown)
	if err != nil {
		return subs, err
	}
	polls, err := s.listen(s.inner, feed.SubjectAny, queueNodes, s.handler.ServeFanout)
	return append(subs, unknown, polls), err
}

// listen subscribes h to a subject. h must not block.
func (s *Router) listen(nc *nats.Conn, subject, queue string, h nats.MsgHandler) (*nats.Subscription, error) {
	sub, err := nc.QueueSubscribe(subject, queue, natsbus.WithValidReply(h)) // an empty queue name makes a plain subscription
	if err != nil {
		return nil, fmt.Errorf("subscribing to %s: %w", subject, err)
	}
	return sub, sub.SetPendingLimits(subscriptionPendingMessages, subscriptionPendingBytes)
}

// listenIn subscribes h to a subject, on the connection of a lane.
func (s *Router) listenIn(lane wire.Lane, subject, queue string, h nats.MsgHandler) (*nats.Subscription, error) {
	if lane == wire.LaneOrdered {
		return s.ordered.subscribe(s.writeConn, subject, queue, h)
	}
	if lane == wire.LaneReserved {
		return s.listen(s.reserved, subject, queue, h)
	}
	return s.listen(s.conn, subject, queue, h)
}

// take subscribes a handler to all variants of a request's subject: from anonymous and from authenticated clients, with and
// without a stamp (see package stamp). node is this node's name for requests that are addressed to this node alone, and otherwise
// empty.
func (s *Router) take(op *wire.Operation, node, subject, queue string, h nats.MsgHandler) (subs []*nats.Subscription, err error) {
	at, stamped := "", natsbus.Stamped(node, "*")
	if node != "" {
		at = natsbus.At(node)
	}
	prefixes := []string{at, at + natsbus.As("*")}
	switch {
	case op.Leader && node != "":
		prefixes = append(prefixes, stamped, stamped+natsbus.As("*"))
	case !op.Leader && op != wire.Status, op == wire.FeedLeader:
		prefixes = append(prefixes, stamped+natsbus.As("*"))
	}
	for _, prefix := range prefixes {
		sub, err := s.listenIn(op.Lane(), prefix+subject, queue, h)
		if err != nil {
			return subs, err
		}
		subs = append(subs, sub)
	}
	return subs, nil
}

// listenHere subscribes to the requests that are addressed to this node alone, and to writes. These subscriptions are
// permanent. The subject mappings (see answerAt) decide whether requests are sent to them.
func (s *Router) listenHere() error {
	_, readsErr := s.subscribeAll(false, s.name, "")
	_, writesErr := s.subscribeAll(true, s.name, "")
	// A request that arrives in one read with its client's CONNECT is not mapped.
	_, unmappedErr := s.subscribeAll(true, "", queueNodes)
	for lane, handle := range s.relayed {
		_, err := s.listenIn(lane, natsbus.Relay(s.name, lane.String()), "", handle)
		writesErr = errors.Join(writesErr, err)
	}
	_, statusErr := s.take(wire.Status, s.name, api.SubjectStatus, "", s.handler.ServeStatus)
	// Flush, so that the server knows the subscriptions before a mapping sends requests to them.
	return errors.Join(readsErr, writesErr, unmappedErr, statusErr, s.conn.Flush(), s.reserved.Flush(), s.writeConn.Flush())
}

// unknown answers a request whose subject belongs to no operation.
func (s *Router) unknown(m *nats.Msg) {
	_, name := natsbus.Sender(m.Subject[len(natsbus.SubjectUnknown):])
	RespondError(m, wire.ErrUnknownOperation(name))
}

func (s *Router) toggle(subs *[]*nats.Subscription, want bool, subscribe func() ([]*nats.Subscription, error)) (err error) {
	switch {
	case want && *subs == nil:
		*subs, err = subscribe()
	case !want && *subs != nil:
		for _, sub := range *subs {
			// Drain, so that the messages that have already arrived are still handled.
			if e := sub.Drain(); e != nil {
				err = e
			}
		}
		*subs = nil
	}
	return err
}

// subscribeAll subscribes to the operations that need the leader, or to those that do not. See take for node and queue.
func (s *Router) subscribeAll(leader bool, node, queue string) (subs []*nats.Subscription, err error) {
	for _, op := range wire.Operations() {
		if op.Leader != leader {
			continue
		}
		for _, subject := range op.Subjects {
			more, err := s.take(op, node, subject, queue, func(m *nats.Msg) { s.handler.ServeRequest(op, m) })
			if err != nil {
				return subs, err
			}
			subs = append(subs, more...)
		}
	}
	return subs, nil
}

// subscribeLeader subscribes to the requests that only the leader answers. It uses no queue group, because a former leader that
// hangs would stay in the group and get a share of those requests.
func (s *Router) subscribeLeader() (subs []*nats.Subscription, err error) {
	for subject, handle := range s.onLeader {
		sub, err := s.listen(s.inner, subject, "", handle)
		if err != nil {
			return subs, err
		}
		subs = append(subs, sub)
	}
	_ = s.inner.Publish(delivery.SubjectElected, nil) // tells the fan-outs to poll again, before their polls to the last leader time out
	feeds, err := s.take(wire.FeedLeader, "", api.SubjectFeedLeader, "", func(m *nats.Msg) { s.handler.ServeRequest(wire.FeedLeader, m) })
	return append(subs, feeds...), err
}

// Drain ends the subscriptions by which other nodes' clients reach this node, and waits until the requests that had arrived on them
// are handled. The subscriptions for the node's own clients stay.
func (s *Router) Drain(ctx context.Context) (err error) {
	s.mu.Lock()
	s.draining = true
	ending := slices.Concat(s.named, s.shared, s.reads, s.leads)
	for _, subs := range []*[]*nats.Subscription{&s.named, &s.shared, &s.reads, &s.leads} {
		err = errors.Join(err, s.toggle(subs, false, nil))
	}
	s.mu.Unlock()
	wait.Until(ctx, func() bool { return !slices.ContainsFunc(ending, (*nats.Subscription).IsValid) })
	return errors.Join(err, ctx.Err(), s.conn.Flush(), s.reserved.Flush())
}
