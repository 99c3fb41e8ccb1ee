//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/check/workload"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client/watchstate"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// subscriberWork is the plain nats.go subscribers of a phase.
type subscriberWork struct {
	l *load

	mu  sync.Mutex // also guards the records
	all []*subscriber
}

// subscriber is one connection, which never reconnects.
type subscriber struct {
	nc     *nats.Conn
	record check.Subscription
}

// startSubscribers keeps a brief and a lasting subscriber at each node, and one for the whole phase in each account of each hub server.
func startSubscribers(l *load) *subscriberWork {
	work := &subscriberWork{l: l}
	for i := range nodesCount {
		for _, lifetime := range []time.Duration{2 * time.Second, time.Minute} {
			l.writing.Go(func() {
				for l.wait(retryPause) {
					nodes, keys := l.c.present(), workload.Watched[rand.IntN(len(workload.Watched))]
					n, subject := nodes[i%len(nodes)], watchstate.ScopeOf([]byte(keys.Key), []byte(keys.End)).Events
					work.subscribe(n.url(), check.Subscription{Name: "at " + n.Name(), Subject: subject}, n.emptiedAt.Load, time.After(rand.N(lifetime)))
				}
			})
		}
	}
	if l.c.hub == nil {
		return work
	}
	for i, server := range l.c.hub.servers {
		for _, account := range []string{linkAccount, appAccount} {
			record := check.Subscription{Name: "at " + server.Name() + " in " + account, Subject: api.SubjectWatch + ">", Leaf: true}
			l.writing.Go(func() {
				for l.wait(retryPause) {
					work.subscribe(hubURLs(account, l.c.hub.addresses[i:i+1]), record, func() int64 { return 0 }, nil)
				}
			})
		}
	}
	return work
}

// subscribe records events until the connection closes or it is time to leave. At the end of the load it returns, and leaves the connection open.
// tooOld returns a revision up to which a new connection must get no events.
func (work *subscriberWork) subscribe(url string, record check.Subscription, tooOld func() int64, leave <-chan time.Time) {
	l := work.l
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	nc, err := nats.Connect(url, append([]nats.Option{nats.NoReconnect(), nats.ClosedHandler(func(*nats.Conn) { cancel() })}, l.c.login...)...)
	if err != nil {
		return
	}
	record.Name += time.Now().Format(" since 15:04:05.000")
	record.After = math.MaxInt64
	old := tooOld()
	s := &subscriber{nc, record}
	work.locked(func() { work.all = append(work.all, s) })
	sub, err := nc.Subscribe(record.Subject, func(m *nats.Msg) {
		work.locked(func() {
			if err := s.record.Add(m.Subject, m.Header, m.Data); err != nil {
				l.c.fail("%v", err)
			} else if at := s.record.Messages[len(s.record.Messages)-1].Position; at.Revision <= old {
				l.c.fail("subscriber %s got the event at %v, from before its node was rebuilt at revision %d", record.Name, at, old)
			}
		})
	})
	if err != nil || errors.Join(sub.SetPendingLimits(-1, -1), nc.Flush()) != nil {
		nc.Close()
		return
	}
	_ = wait.Retry(ctx, retryPause, func() error { // without a revision, it is owed only the keys of which it gets an event
		answer, err := rawCaller{nc, requestPatience}.call(ctx, &kvpb.RangeRequest{Key: []byte(serviceKeys)}, "")
		if err == nil {
			work.locked(func() { s.record.After = answer.Message.(*kvpb.RangeResponse).Revision })
		}
		return err
	})
	select {
	case <-leave:
		nc.Close()
	case <-ctx.Done():
	}
}

func (work *subscriberWork) locked(do func()) {
	work.mu.Lock()
	defer work.mu.Unlock()
	do()
}

// records returns what all subscribers have received so far. Those that are connected must reach a position.
func (work *subscriberWork) records(through api.Position) (records []check.Subscription) {
	work.locked(func() {
		for _, s := range work.all {
			record := s.record
			if s.nc.IsConnected() {
				record.Through = through
			}
			records = append(records, record)
		}
	})
	return records
}

// judge checks all subscribers once the load has ended, and waits until those that are connected have the last event.
func (work *subscriberWork) judge(last api.Position, compactions []int64) error {
	col, compacted := work.l.col, slices.Max(append([]int64{0}, compactions...))
	if err := check.Subscriptions(col.start.Revision, col.events, work.records(api.Position{})); err != nil {
		return err
	}
	for _, s := range work.all {
		_ = s.nc.Flush() // reveals a connection that the server has closed during a partition
	}
	return work.l.c.until(context.Background(), "the last events", func() error {
		records := work.records(last)
		for i := range records {
			records[i].Compacted = compacted
		}
		return check.Subscriptions(col.start.Revision, col.events, records)
	})
}

// close ends the remaining connections once the load has ended.
func (work *subscriberWork) close() {
	for _, s := range work.all {
		s.nc.Close()
	}
}

// subscriberCount is how many subscriptions and messages were checked.
type subscriberCount struct {
	AtNodes    int `json:"at_nodes"`
	BehindLeaf int `json:"behind_leaf_links"`
	Messages   int `json:"messages"`
}

func (n *subscriberCount) add(work *subscriberWork) {
	for _, record := range work.records(api.Position{}) {
		if n.Messages += len(record.Messages); record.Leaf {
			n.BehindLeaf++
		} else {
			n.AtNodes++
		}
	}
}

func (n subscriberCount) String() string {
	return fmt.Sprintf("%d at nodes and %d behind leaf links, with %d messages", n.AtNodes, n.BehindLeaf, n.Messages)
}
