package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// This file detects that a peer has died. When a peer's process dies, its connections close at once, which the NATS server
// reports only in its log. But a closed connection may also be a flapping route. So after a connection has closed, the node
// probes the peer. The peer counts as lost if no connection to it is left, and the local NATS server answers the probe with "no
// responders".

// A probe and its answer have the same body: the cluster id and the id of the node that sends the message, 8 bytes each,
// big-endian.
const probeBytes = 16

// Headers of the answer to a probe.
const (
	// headerTime is the wall clock of the node that answers, nanoseconds since 1970.
	headerTime = "Time"
	// headerRemoved tells a node that it was removed from the cluster. It is sent in the answers to that node's probes, and once
	// in a final probe before its connections are closed.
	headerRemoved = "Removed"
)

// These are the timeouts for confirming that a peer is lost. The first probe often goes to a connection that is just being
// closed, so it waits only for confirmFirst. Each further probe waits twice as long, up to probeTimeout. After confirmWithin, the
// peer counts as silent, not as lost.
const (
	confirmFirst  = 2 * time.Millisecond
	confirmWithin = 2 * time.Second
	probeTimeout  = 200 * time.Millisecond
)

// routeClosed is called when the NATS server logs that a route has closed. It triggers a check of whether the peer is alive.
func (b *Bus) routeClosed(remote string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range b.peers {
		if remote != "" && remote != p.name() {
			continue
		}
		p.trigger.Notify()
	}
}

func (b *Bus) hear(p *peer) { p.heard.Store(int64(time.Since(b.start))) }

// silent returns the time since the peer was last heard from, or since the start of the bus if it never was.
func (b *Bus) silent(p *peer) time.Duration {
	return time.Since(b.start) - time.Duration(p.heard.Load())
}

// Reachable reports whether the peer has been heard recently, allowing for its round trip.
func (b *Bus) Reachable(id uint64) bool {
	p := b.peer(id)
	return p != nil && p.heard.Load() != 0 && b.silent(p) < b.cfg.timing().PeerSilence()+p.link.lastRoundTrip()
}

// needsProbe reports whether a peer has been silent for so long that it must be probed now, and not at the next tick. The
// threshold is below probeEvery, because the answer to the previous tick's probe is a little less than probeEvery old. By the
// next tick, that answer would be almost ReachableWithin old.
func needsProbe(silent time.Duration) bool { return silent >= probeEvery*3/4 }

// watch probes one peer until it is no longer a peer. It calls the handler's PeerLost once when the peer is lost, and again only
// if the peer has been heard from in between.
func (b *Bus) watch(p *peer) {
	tick := time.NewTimer(wait.Aligned(probeEvery))
	defer tick.Stop()
	var lost int64 // the value of p.heard when the loss was last reported
	report := func() {
		if heard := p.heard.Load(); heard != lost {
			lost = heard
			if p.at.Load().Address != "" { // only members have an address
				b.server.Log.Info("peer lost: its connections closed and it does not respond", "peer", p.name())
			}
			b.handler.PeerLost(p.id)
		}
	}
	reachable := false
	var asked, examined time.Duration // when the peer was last probed, and last diagnosed, as time since the start of the bus
	for {
		select {
		case <-p.ctx.Done():
			return
		case <-p.trigger:
			if b.confirmLost(p) {
				report()
			}
		case <-tick.C:
			tick.Reset(wait.Aligned(probeEvery))
			now := time.Since(b.start)
			if needsProbe(b.silent(p)) || asked == 0 || now-asked >= measureEvery || p.link.lastRoundTrip() > distantRoundTrip {
				asked = now
				_ = b.goroutine(func() { b.measuredProbe(p) }) // fails while the bus closes
			}
			if b.silent(p) >= embedded.ExamineAfter && (examined == 0 || now-examined >= embedded.ExamineEvery) {
				examined = now
				_ = b.goroutine(func() { b.examinePeer(p) }) // fails while the bus closes
			}
			if now := b.Reachable(p.id); now != reachable {
				reachable, examined = now, 0
				p.diagnosis.Store(nil)
				b.server.Log.Info("peer", "peer", p.name(), "reachable", now)
			}
		}
	}
}

// confirmLost probes a peer until it answers, is certainly gone, or confirmWithin has passed. It reports whether the peer is
// gone.
func (b *Bus) confirmLost(p *peer) bool {
	timeouts := wait.Backoff{First: confirmFirst, Max: probeTimeout}
	for end := time.Now().Add(confirmWithin); time.Now().Before(end); {
		timeout := timeouts.Next()
		switch b.probe(p, timeout) {
		case probeAnswered:
			return false
		case probeNobody:
			return true
		}
		if !wait.Sleep(p.ctx, timeout/2) { // a probe may fail at once
			return false
		}
	}
	return false
}

type probeResult int

const (
	probeAnswered probeResult = iota
	probeSilent               // no answer, but a connection
	probeNobody               // no subscriber and no connection
)

// probe sends one probe to the peer, and waits for the answer.
func (b *Bus) probe(p *peer, timeout time.Duration) probeResult {
	ctx, cancel := context.WithTimeout(p.ctx, timeout)
	defer cancel()
	sent := time.Now()
	answer, err := b.raft.RequestWithContext(ctx, subjectProbe+fmt.Sprint(p.id), b.probePayload())
	switch {
	case errors.Is(err, nats.ErrNoResponders) && len(b.routes(p)) == 0:
		return probeNobody
	case err != nil:
		return probeSilent
	}
	if from, ok := b.proberOf(answer.Data); !ok || from != p.id {
		return probeSilent
	}
	b.hear(p)
	b.hearRemoval(answer, p)
	b.compareClocks(p, answer.Header.Get(headerTime), sent, time.Since(sent))
	return probeAnswered
}

// hearRemoval closes the channel of Removed if a peer's message says that this node was removed.
func (b *Bus) hearRemoval(m *nats.Msg, p *peer) {
	if by := m.Header.Get(headerRemoved); by == removedByAny || (by != "" && by == b.cfg.announced().UID) {
		b.expel.Do(func() {
			// The owner of the bus decides how to react: an empty node may be about to join with a new id.
			b.server.Log.Debug("a peer lists this node's id as removed", "peer", p.name())
			close(b.expelled)
		})
	}
}

// tellRemoval tells nodes that they were removed, before their connections are closed. A node that misses the message learns of
// its removal from the answer to its next probe.
func (b *Bus) tellRemoval(of []uint64) {
	for _, id := range of {
		_ = b.raft.PublishMsg(&nats.Msg{Subject: subjectProbe + fmt.Sprint(id), Data: b.probePayload(), Header: nats.Header{headerRemoved: {b.remover()}}})
	}
	if len(of) > 0 {
		_ = b.raft.FlushTimeout(probeTimeout)
	}
}

func (b *Bus) probePayload() []byte {
	data := binary.BigEndian.AppendUint64(make([]byte, 0, probeBytes), b.cfg.ClusterID)
	return binary.BigEndian.AppendUint64(data, b.cfg.NodeID)
}

// proberOf returns the id of the node that sent a probe or an answer. ok is false if the message is malformed or from another
// cluster.
func (b *Bus) proberOf(data []byte) (id uint64, ok bool) {
	if len(data) != probeBytes || binary.BigEndian.Uint64(data) != b.cfg.ClusterID {
		return 0, false
	}
	return binary.BigEndian.Uint64(data[8:]), true
}

// answerProbe answers each node of the cluster, whether it is a member or not.
func (b *Bus) answerProbe(m *nats.Msg) {
	from, ok := b.proberOf(m.Data)
	if !ok {
		return
	}
	if p := b.peer(from); p != nil {
		b.hear(p)
		b.hearRemoval(m, p)
	}
	if m.Reply == "" {
		return
	}
	answer := &nats.Msg{Data: b.probePayload(), Header: nats.Header{headerTime: {fmt.Sprint(time.Now().UnixNano())}}}
	if b.wasRemoved(from) {
		answer.Header.Set(headerRemoved, b.remover())
	}
	_ = m.RespondMsg(answer) // if this fails, the other node probes again
}

// routes are the server's connections to the peer's server.
func (b *Bus) routes(p *peer) []*server.RouteInfo {
	all, err := b.server.NATS.Routez(nil)
	if err != nil {
		return nil
	}
	name := p.name()
	return slices.DeleteFunc(all.Routes, func(r *server.RouteInfo) bool { return r.RemoteName != name })
}
