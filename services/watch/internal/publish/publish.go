// Package publish answers the polls of the nodes, and sends a stream of events to each node that has chosen this fan-out.
//
// Every node polls every fan-out. The goroutine in [Streamer.Run] owns the table of nodes, and answers each poll with an offer,
// which says how far this fan-out has read. The node chooses a fan-out by the offers. The node's next polls name that fan-out, a
// stream id, and the position after which the node needs events.
//
// For each new stream id, the Streamer ends the node's previous stream and starts a goroutine that owns a fanout.Stream
// (stream.go). That goroutine takes events from the snapshots of follow.Reader, or from the nodes if the events are older, and
// sends them in batches. Later polls acknowledge the batches, which limits the bytes in flight. A stream ends when its node stops
// polling or chooses another fan-out.
//
// Nothing is sent twice within a stream, and the fan-out stores nothing. The node detects a missing batch and opens a new stream
// from its own position. See docs/internals/decisions/0049-each-node-has-a-position.md.
package publish

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// Streamer sends streams of events from the fan-out to the nodes, which deliver them to their subscribers. Set its exported
// fields, and call Run once.
type Streamer struct {
	*follow.Reader
	Bus *natsbus.ClientBus
	// Events counts the events that were sent, once for each node.
	Events *atomic.Int64

	nodes           map[string]*node
	leaderRoundTrip time.Duration
	streams         sync.WaitGroup
	backlogs        sync.Map // a set of *backlog, one for each running stream
}

// node is the state of a node that has polled recently.
type node struct {
	polledAt  time.Time
	stream    uint64 // the id of the node's stream from this fan-out, or 0
	streaming bool   // the node has a stream from this or another fan-out
	backlog   backlog
	polls     chan delivery.Poll
	end       context.CancelFunc
}

const (
	// pollsMax bounds the polls that wait to be answered. If a poll is dropped, its node polls again.
	pollsMax = 256
	// stopWithin bounds the wait for the last messages to leave.
	stopWithin = 500 * time.Millisecond
)

// Run serves the nodes until ctx ends, and then tells them to switch to other fan-outs.
func (p *Streamer) Run(ctx context.Context) error {
	p.nodes = map[string]*node{}
	polls := make(chan *nats.Msg, pollsMax)
	if _, err := p.Nodes.ChanSubscribe(delivery.SubjectPoll, polls); err != nil {
		return fmt.Errorf("subscribe to %s: %w", delivery.SubjectPoll, err)
	}
	defer p.streams.Wait()
	for ticks, routes := time.Tick(time.Duration(fanout.PollEvery)), p.Bus.RouteSet(); ; {
		select {
		case m := <-polls:
			var poll delivery.Poll
			if json.Unmarshal(m.Data, &poll) == nil && p.Nodes.MayBe(poll.ClusterUID) {
				p.answer(ctx, poll)
			}
		case <-ticks:
			p.expire()
			if now := p.Bus.RouteSet(); now != routes {
				routes = now
				p.PollAgain()
			}
		case <-ctx.Done():
			for name := range p.nodes {
				p.offer(name, delivery.Offer{Stopping: true})
			}
			_ = p.Nodes.FlushTimeout(stopWithin) // if this fails, the nodes notice the silence
			return ctx.Err()
		}
	}
}

func (p *Streamer) answer(ctx context.Context, poll delivery.Poll) {
	f := p.Reader
	if !f.Admit(ctx, poll) {
		return
	}
	if roundTrip, ok := poll.LeaderRoundTrips[f.Name]; ok {
		p.leaderRoundTrip = roundTrip
	}
	log, _ := f.Latest()
	p.offer(poll.Node, delivery.Offer{Sent: poll.Sent, Through: log.Through(), LeaderRoundTrip: p.leaderRoundTrip})

	n, streaming := p.nodes[poll.Node], poll.Stream != 0
	hasWatchers := n != nil && n.streaming
	if poll.FanOut != f.Name {
		poll.Stream = 0
	}
	if n == nil || n.stream != poll.Stream {
		n = p.replace(ctx, poll)
	}
	n.polledAt, n.streaming = time.Now(), streaming
	if hasWatchers && fanout.Overtakes(log, poll.After) {
		n.backlog.overtake(poll.After)
	}
	if n.stream != 0 {
		f.Hurry()
		select {
		case <-n.polls: // drop an unread poll, since only the newest matters
		default:
		}
		n.polls <- poll
	}
}

// replace ends a node's stream, and starts the one that a poll asks for.
func (p *Streamer) replace(ctx context.Context, poll delivery.Poll) *node {
	if old := p.nodes[poll.Node]; old != nil {
		old.end()
	}
	n := &node{stream: poll.Stream, backlog: backlog{sent: position.Future}, polls: make(chan delivery.Poll, 1)}
	ctx, n.end = context.WithCancel(ctx)
	p.nodes[poll.Node] = n
	if n.stream != 0 {
		p.backlogs.Store(&n.backlog, nil)
		p.streams.Go(func() {
			defer p.backlogs.Delete(&n.backlog)
			p.newStream(poll).run(ctx, n.polls, &n.backlog)
		})
	}
	return n
}

func (p *Streamer) expire() {
	for name, n := range p.nodes {
		if time.Since(n.polledAt) > time.Duration(fanout.StreamExpiry) {
			n.end()
			delete(p.nodes, name)
		}
	}
}

func (p *Streamer) offer(node string, o delivery.Offer) {
	o.FanOut = p.Name
	body, _ := json.Marshal(o)                             // cannot fail: an offer has only strings and numbers
	_ = p.Nodes.Publish(delivery.SubjectOffer(node), body) // if this fails, the node polls again
}
