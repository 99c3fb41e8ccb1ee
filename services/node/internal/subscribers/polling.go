package subscribers

import (
	"context"
	"encoding/json"
	"math"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/fanout"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/position"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/events"
)

const (
	// checkEvery is how often the node checks whether it has subscribers and whether its routes have changed. The check is local,
	// and sends no message.
	checkEvery = time.Duration(fanout.PollEvery)
	// atOnce, as the argument of poller.step, makes step poll the fan-outs even if no poll is due.
	atOnce = time.Duration(math.MaxInt64)
)

// Run delivers events until ctx ends.
func (d *Delivery) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { d.keepRoute(ctx) })
	wg.Go(func() { d.skipCatchUp(ctx) })
	wg.Go(func() { d.closeStaleSubscribers(ctx) })
	ticks := wait.NewSignal()
	wg.Go(func() {
		for range wait.Every(ctx, checkEvery) {
			ticks.Notify()
		}
	})
	p := poller{Delivery: d}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for routes := 0; ; {
		var early time.Duration
		select {
		case <-ctx.Done():
			return
		case <-d.pollNow:
			early = atOnce
		case <-ticks:
			early = checkEvery * 7 / 8                    // poll a little early, to save a separate wake-up before the next tick
			if now := d.Clients.Routes(); now != routes { // a fan-out may have come or gone
				routes, early = now, atOnce
			}
		case <-d.wake:
		case <-timer.C:
		}
		timer.Reset(p.step(early))
	}
}

// poller is the state of Run.
type poller struct {
	*Delivery
	answering string    // the fan-out to which history and sync requests are mapped
	servedAt  time.Time // when a fan-out last served this node
	checkedAt time.Time
	holding   bool // the nodes are keeping history for this node's subscribers
}

// step polls the watch fan-outs if a poll is due within early, and returns the time until the next poll is due.
func (p *poller) step(early time.Duration) (next time.Duration) {
	if time.Since(p.checkedAt) >= checkEvery/2 {
		p.checkedAt = time.Now()
		p.checkSubscribers()
	}
	var poll *delivery.Poll
	var answering string
	role := p.Role()
	p.update(func(now fanout.Instant) {
		if time.Duration(p.rules.Due()-now) <= early {
			poll = new(p.rules.Poll(now, role.Leader != 0, role.Serving))
		}
		answering, next = p.rules.FanOut(now), time.Duration(p.rules.Due()-now)
	})
	p.mapRequests(answering) // before the poll, so that the mapping precedes a new stream's first progress message
	if poll != nil {
		poll.ClusterUID = p.State().Roster.GetUid()
		body, _ := json.Marshal(poll)                  // only strings and numbers
		_ = p.conn.Publish(delivery.SubjectPoll, body) // the next poll repeats it
	}
	return next
}

// checkSubscribers starts or ends the stream of events from a fan-out, depending on whether the node has subscribers. It also
// registers the stream's position, so that the nodes keep the history after that position despite compactions.
func (p *poller) checkSubscribers() {
	var committed, needed api.Position
	p.update(func(fanout.Instant) { committed = p.rules.Committed() })
	subscribers := p.Clients.HasSubscribers()
	p.update(func(now fanout.Instant) {
		if subscribers {
			p.rules.Subscribed(now)
		} else {
			p.rules.Unsubscribed(committed)
		}
		if needed = p.rules.Position(); !position.End(p.awaited).After(needed) {
			p.awaited, p.awaitedSince = p.applied, time.Now()
		}
	})
	// While no fan-out serves this node, keep the history only as long as for any other reader of the event feed that has stopped
	// polling.
	hold := subscribers && time.Since(p.servedAt) < events.FollowerSilenceMax
	if !hold {
		needed = position.Future
	}
	if hold || p.holding {
		p.Followers.Polled("the subscribers of "+p.Name, needed, time.Now())
	}
	p.holding = hold
}

// requests are the subjects of the requests that fan-outs answer.
var requests = []string{api.SubjectHistory, api.SubjectHistory + ".>", api.SubjectSync, api.SubjectSync + ".>"}

// mapRequests directs the history and sync requests of this node's clients to the watch fan-out that sends this node its events.
// That fan-out's answers are never behind the events that the clients have received.
func (p *poller) mapRequests(fanOut string) {
	if fanOut != "" {
		p.servedAt = time.Now()
	}
	if fanOut == p.answering {
		return
	}
	if err := p.Clients.AnswerAt(requests, fanOut); err != nil {
		p.Log.Error("cannot direct requests for history to a fan-out", "error", err)
		return
	}
	p.answering = fanOut
	if fanOut == "" {
		p.Log.Info("no fan-out serves this node: events wait")
	} else {
		p.Log.Info("a fan-out serves this node", "fanout", fanOut)
	}
}

func (d *Delivery) onOffer(m *nats.Msg) {
	var offer delivery.Offer
	if json.Unmarshal(m.Data, &offer) == nil {
		d.update(func(now fanout.Instant) { d.rules.Offer(offer, now) })
		d.wake.Notify() // wakes the poller, which need not retry the answered poll
	}
}
