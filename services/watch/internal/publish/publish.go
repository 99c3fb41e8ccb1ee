// Package publish answers the polls of the nodes, and sends a stream of events to each node that has chosen this fan-out.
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
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/internal/protocol/position"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/watch/internal/follow"
)

// Streamer is the fan-out's end of the delivery. Set its exported fields, and call Run once.
type Streamer struct {
	*follow.Reader
	Bus *natsbus.ClientBus
	// Events counts the events that were sent, once for each node.
	Events *atomic.Int64

	nodes           map[string]*node
	leaderRoundTrip time.Duration
	streams         sync.WaitGroup
	backlogs        sync.Map // its keys are those of the streams
}

// node is one that has polled recently.
type node struct {
	polledAt  time.Time
	stream    uint64 // 0 without one
	streaming bool   // from any fan-out
	backlog   backlog
	polls     chan delivery.Poll
	end       context.CancelFunc
}

const (
	// pollsMax bounds the polls that wait to be answered. A node repeats one that is dropped.
	pollsMax = 256
	// stopWithin bounds the wait for the last messages to leave.
	stopWithin = 500 * time.Millisecond
)

// Run serves the nodes until ctx ends, and then sends them to other fan-outs.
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
			_ = p.Nodes.FlushTimeout(stopWithin) // otherwise the nodes notice the silence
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
		case <-n.polls: // only the newest counts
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
	body, _ := json.Marshal(o)                             // only strings and numbers
	_ = p.Nodes.Publish(delivery.SubjectOffer(node), body) // the node polls again
}
