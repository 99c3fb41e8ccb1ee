package console

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/client"
)

// pulse asks for the state of the cluster from time to time, so that a page has it at once,
// with what was before.
type pulse struct {
	c      *client.Client
	cancel context.CancelFunc
	first  chan struct{} // closed after the first look

	mu    sync.Mutex
	looks []look // the newest one last
}

// look is the cluster at one moment.
type look struct {
	At       time.Time
	Members  []memberView
	Revision int64
	Err      error // why nobody told the members
	served   map[string]served
}

// served is what a node has done since it started.
type served struct {
	reads, writes   int64
	tries, tryTimes int64 // of writes, with those that failed
}

func newPulse(c *client.Client) *pulse {
	ctx, cancel := context.WithCancel(context.Background())
	p := &pulse{c: c, cancel: cancel, first: make(chan struct{})}
	go p.run(ctx)
	return p
}

func (p *pulse) stop() { p.cancel() }

func (p *pulse) run(ctx context.Context) {
	tick := time.NewTicker(pulseEvery)
	defer tick.Stop()
	for {
		l := p.look(ctx)
		p.mu.Lock()
		if len(p.looks) == pulseLength {
			p.looks = append(p.looks[:0], p.looks[1:]...)
		}
		p.looks = append(p.looks, l)
		if len(p.looks) == 1 {
			close(p.first)
		}
		p.mu.Unlock()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (p *pulse) look(ctx context.Context) look {
	ctx, cancel := context.WithTimeout(ctx, 2*pulseEvery)
	defer cancel()
	all, err := p.c.StatusAll(ctx)
	l := look{At: time.Now(), Members: membersOf(all), Err: err}
	answering := 0
	for _, m := range l.Members {
		l.Revision = max(l.Revision, m.Revision)
		if m.Answers {
			answering++
		}
	}
	l.served = p.served(ctx, answering)
	return l
}

// last is the newest look; zero before the first.
func (p *pulse) last() look {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.looks) == 0 {
		return look{}
	}
	return p.looks[len(p.looks)-1]
}

// all are the looks so far, at least one unless ctx ends.
func (p *pulse) all(ctx context.Context) ([]look, error) {
	select {
	case <-p.first:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]look{}, p.looks...), nil
}

// statsPatience bounds the wait for nodes that do not tell what they have served.
const statsPatience = 500 * time.Millisecond

// served asks so many nodes for the statistics that every NATS service has.
func (p *pulse) served(ctx context.Context, nodes int) map[string]served {
	ctx, cancel := context.WithTimeout(ctx, statsPatience)
	defer cancel()
	nc, all := p.c.Conn(), map[string]served{}
	inbox := nc.NewInbox()
	sub, err := nc.SubscribeSync(inbox)
	if err != nil {
		return all
	}
	defer sub.Unsubscribe() //nolint:errcheck // fails where the connection is gone, and the subscription with it
	if nc.PublishRequest(p.c.Subject("$SRV.STATS.kvorum-node"), inbox, nil) != nil {
		return all
	}
	for len(all) < nodes {
		m, err := sub.NextMsgWithContext(ctx)
		if err != nil {
			break
		}
		var stats struct {
			ID        string `json:"id"`
			Endpoints []struct {
				Name     string `json:"name"`
				Requests int64  `json:"num_requests"`
				Errors   int64  `json:"num_errors"`
				Time     int64  `json:"processing_time"`
			} `json:"endpoints"`
		}
		if json.Unmarshal(m.Data, &stats) != nil {
			continue
		}
		var s served
		for _, e := range stats.Endpoints {
			switch e.Name {
			case "get", "list", "range":
				s.reads += e.Requests
			case "put", "delete", "delete-range", "txn":
				s.writes += e.Requests - e.Errors
				s.tries += e.Requests
				s.tryTimes += e.Time
			}
		}
		all[stats.ID] = s
	}
	return all
}
