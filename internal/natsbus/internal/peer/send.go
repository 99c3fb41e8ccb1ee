package peer

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"go.etcd.io/raft/v3/raftpb"
)

// Raft appends travel on the route connection for snapshots, and all other Raft messages on a separate connection. So heartbeats,
// votes, acknowledgements and read index messages never wait behind log entries. Appends without entries take the same connection
// as other appends, because a follower would reject an empty append that overtook earlier appends.
//
// While the connection for snapshots is down, appends use the other connection too. Other messages then wait behind at most one
// sendWindow of data.

// Send implements bus.Transport. It returns false if the node is neither a member nor has sent a message, if a message exceeds
// messageBytesCeiling, or if the outbox would exceed PeerQueueBytes.
func (b *Bus) Send(to uint64, msgs []*raftpb.Message) bool {
	p := b.peer(to)
	if p == nil || p.ctx.Err() != nil {
		return false
	}
	queued := true
	for len(msgs) > 0 {
		out, n := p.outboxOf(msgs[0]), 1
		for n < len(msgs) && p.outboxOf(msgs[n]) == out {
			n++
		}
		queued = out.add(msgs[:n]) && queued
		msgs = msgs[n:]
	}
	return queued
}

func (p *peer) outboxOf(m *raftpb.Message) *outbox {
	if m.GetType() == raftpb.MsgApp {
		return p.appends
	}
	return p.control
}

// takesBulk reports whether the route connection for snapshots to a peer is up. It checks whether the peer's subscription to
// subject, on which it receives frames, is visible in the snapshot account.
func (b *Bus) takesBulk(subject string) bool {
	account, err := b.server.NATS.LookupAccount(accountSnapshot)
	return err == nil && account.SubscriptionInterest(subject)
}

// frameSender publishes the frames of one outbox, limited by a sendWindow. After each chunk of SnapshotChunkBytes it sends a
// probe, whose reply subject ends with the number of chunks sent so far. The probe's answer acknowledges those chunks. If the
// peer is not connected, the server's "no responders" status acknowledges them instead.
type frameSender struct {
	bus     *Bus
	peer    *peer
	out     *outbox
	subject string
	inbox   string // the prefix of the reply subjects
	acks    chan *nats.Msg
	bytes   uint64 // sent so far
	window  sendWindow
}

// send publishes the frames in one of a peer's outboxes, until the node is no longer a peer.
func (b *Bus) send(p *peer, out *outbox) {
	s := frameSender{
		bus: b, peer: p, out: out, subject: subjectFrame + fmt.Sprint(p.id), inbox: nats.NewInbox() + ".",
		acks: make(chan *nats.Msg, streamBuffer), window: sendWindow{horizon: b.cfg.timing().RouteQueue()},
	}
	for _, nc := range []*nats.Conn{b.raft, b.snap} {
		sub, err := nc.ChanSubscribe(s.inbox+"*", s.acks)
		if err != nil {
			return // the bus is closed
		}
		defer func() { _ = sub.Unsubscribe() }()
	}
	for {
		select {
		case <-p.ctx.Done():
			return
		case m := <-s.acks:
			s.acknowledge(m)
		case <-out.wake:
			for _, frame := range out.take() {
				if !s.awaitWindow() {
					return
				}
				s.publish(frame)
			}
		}
	}
}

func (s *frameSender) conn() *nats.Conn {
	if s.out == s.peer.appends && s.bus.takesBulk(s.subject) {
		return s.bus.snap
	}
	return s.bus.raft
}

func (s *frameSender) publish(frame []byte) {
	b, p := s.bus, s.peer
	sealFrame(frame, address{cluster: b.cfg.ClusterID, sender: b.cfg.NodeID, target: p.id})
	if err := s.conn().Publish(s.subject, frame); err != nil && p.ctx.Err() == nil {
		b.server.Log.Warn("peer bus: publish failed", "peer", p.name(), "error", err)
	}
	p.link.sent.Add(uint64(len(frame)))
	s.bytes += uint64(len(frame))
	s.out.recycle(frame)
	if chunks := s.bytes / SnapshotChunkBytes; chunks > s.window.sent {
		s.window.sent = chunks
		s.requestAck()
	}
}

func (s *frameSender) requestAck() {
	reply := s.inbox + fmt.Sprint(s.window.sent)
	_ = s.conn().PublishRequest(subjectProbe+fmt.Sprint(s.peer.id), reply, s.bus.probePayload()) // if this fails, awaitWindow asks again
}

func (s *frameSender) acknowledge(m *nats.Msg) {
	if number, err := strconv.ParseUint(strings.TrimPrefix(m.Subject, s.inbox), 10, 64); err == nil {
		s.window.acknowledge(number, time.Now())
	}
}

// awaitWindow returns when the next frame may be sent, or false if the node is no longer a peer.
func (s *frameSender) awaitWindow() bool {
	for !s.window.open(time.Now()) {
		select {
		case <-s.peer.ctx.Done():
			return false
		case m := <-s.acks:
			s.acknowledge(m)
		case <-time.After(probeEvery): // ask again: the earlier probes may have been lost when a route closed
			s.requestAck()
		}
	}
	return true
}
