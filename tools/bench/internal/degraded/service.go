package degraded

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/probe"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
)

const (
	// normalTime is how long the medians are measured before the fault.
	normalTime = 4 * time.Second
	// reactionTime is what a cluster gets to adapt. The medians are measured from then until faultTime.
	reactionTime = 15 * time.Second
	faultTime    = 24 * time.Second

	statusInterval = 400 * time.Millisecond
	largeInterval  = 4 * time.Second
	largeBytes     = 1_000_000
)

// service is the clients of a row with a fault.
type service struct {
	roaming    load // one client starts at each node, and knows all
	pinned     load // one client stays at each healthy node
	leasesLost atomic.Int64
}

func (c *cluster) startService(ctx context.Context, r row) (*service, error) {
	s := &service{roaming: load{key: "/roaming"}, pinned: load{key: "/pinned"}}
	for i := range c.nodes {
		client, err := c.connect(ctx, drivers.Rotate(c.nodes, i), func(client probe.Client) error {
			lost, err := client.Lease(ctx)
			if err != nil {
				return err
			}
			go func() {
				<-lost
				s.leasesLost.Add(1)
			}()
			return s.roaming.watch(ctx, client)
		})
		if err != nil {
			return nil, err
		}
		s.roaming.clients = append(s.roaming.clients, client)
	}
	for _, i := range r.healthy() {
		client, err := c.connect(ctx, c.nodes[i:i+1], func(client probe.Client) error { return s.pinned.watch(ctx, client) })
		if err != nil {
			return nil, err
		}
		s.pinned.clients = append(s.pinned.clients, client)
	}
	return s, nil
}

// measureService measures a row with a fault.
func (c *cluster) measureService(ctx context.Context, r row) (*result, error) {
	s, err := c.startService(ctx, r)
	if err != nil {
		return nil, err
	}
	res := &result{Normal: s.pinned.run(ctx, normalTime).medians()}
	term, bytes := c.nodes[0].leadingTerm(ctx), c.bytesBetweenNodes()
	if term == 0 {
		return nil, errors.New("the leader has changed before the fault")
	}
	if err := c.inject(ctx, r); err != nil {
		return nil, err
	}
	var tasks sync.WaitGroup
	var small latencies
	var large []time.Duration
	tasks.Go(func() { small = s.roaming.run(ctx, faultTime) })
	if r.fault == "large" {
		tasks.Go(func() { large = putLarge(ctx, s.roaming.clients) })
	}
	tasks.Go(func() {
		wait.Sleep(ctx, reactionTime)
		res.Medians = s.pinned.run(ctx, faultTime-reactionTime).medians()
	})
	res.LeaderChanges = c.countLeaders(ctx, term)
	res.Bytes, res.LeasesLost = c.bytesBetweenNodes()-bytes, s.leasesLost.Load()
	tasks.Wait()
	res.Served = small.served()
	if large != nil { // they are too few to show in a common share
		res.Served[put] = min(res.Served[put], latencies{put: large}.served()[put])
	}
	return res, c.checkRunning()
}

// putLarge returns the latencies of large puts that the clients make in turn.
func putLarge(ctx context.Context, clients []probe.Client) []time.Duration {
	took := make([]time.Duration, faultTime/largeInterval)
	var puts sync.WaitGroup
	for i := range took {
		puts.Go(func() {
			wait.Sleep(ctx, time.Duration(i)*largeInterval)
			ctx, cancel := context.WithTimeout(ctx, deadline)
			defer cancel()
			began := time.Now()
			took[i] = deadline
			if clients[i%len(clients)].Put(ctx, "/large", randomText(largeBytes)) == nil {
				took[i] = time.Since(began)
			}
		})
	}
	puts.Wait()
	return took
}

// countLeaders polls all nodes for faultTime, and returns how many later terms had a leader.
func (c *cluster) countLeaders(ctx context.Context, after uint64) int {
	ctx, cancel := context.WithTimeout(ctx, faultTime)
	defer cancel()
	var leaders atomic.Int64
	var polls sync.WaitGroup
	for _, n := range c.nodes {
		polls.Go(func() {
			last := after
			for range wait.Every(ctx, statusInterval) {
				if term := n.leadingTerm(ctx); term > last {
					last = term
					leaders.Add(1)
				}
			}
		})
	}
	polls.Wait()
	return int(leaders.Load())
}
