package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// scaled is what a scale row measures. Times are in seconds.
type scaled struct {
	Watches int64   `json:"watches"`
	Create  float64 `json:"createSeconds"`
	// Reach is from the first of the writes of all keys to the last delivery.
	Reach float64 `json:"reachSeconds"`
	// The growth of anonymous memory with the watches and their connections: of the node
	// and the fan-out that grew most, and of all leaf servers together.
	NodeBytes   int64 `json:"nodeBytes"`
	FanOutBytes int64 `json:"fanOutBytes"`
	LeafBytes   int64 `json:"leafBytes"`
	// After the leader was killed: the time until all watches were current, the messages
	// that their connections sent, and the new epochs of the fan-out.
	Current  float64 `json:"currentSeconds"`
	Requests int64   `json:"requests"`
	Epochs   int64   `json:"epochs"`
}

// layout is how watches are spread over keys and servers.
type layout struct {
	name   string
	leaves int // 0: clients connect to the nodes
	// perConnection is the number of watches on one connection. Each of them watches a different key.
	perConnection int
	shared        bool // all connections watch the same keys
}

var layouts = []layout{
	{name: "direct", perConnection: 100},
	{name: "distinct", leaves: 4, perConnection: 100},
	{name: "shared", leaves: 4, perConnection: 1000, shared: true},
}

const (
	// scalePause separates the puts during the failover.
	scalePause = 10 * time.Millisecond
	// scalePatience bounds each wait for all watches.
	scalePatience = 90 * time.Second
)

func scaleRows(counts []int) (rows []row) {
	for _, l := range layouts {
		for _, n := range counts {
			rows = append(rows, row{name: fmt.Sprintf("scale-%s/%d", l.name, n), needs: drivers.WithLeaves, fresh: true, breaks: true,
				run: func(ctx context.Context, b *bench, s drivers.System) (result, error) {
					return b.scale(ctx, s.(*drivers.Kvorum), l, n)
				}})
		}
	}
	return rows
}

func (b *bench) scale(ctx context.Context, k *drivers.Kvorum, l layout, n int) (r result, err error) {
	leaves := &procs.Group{}
	defer leaves.Kill()
	urls := k.URLs
	if l.leaves > 0 {
		if urls, err = k.StartLeaves(ctx, b.home, leaves, l.leaves); err != nil {
			return r, err
		}
	}
	writer, err := client.Connect(ctx, strings.Join(k.URLs, ","), client.Timeout(scalePatience))
	if err != nil {
		return r, err
	}
	defer writer.Close()
	c := newCrowd(b, l, n)
	defer c.close()
	if err := c.writeAll(ctx, writer); err != nil { // so that the keys do not count as memory of watches
		return r, err
	}
	wait.Sleep(ctx, b.quiet)
	s, before, m := &scaled{Watches: int64(n)}, memoryOf(k.Servers(), leaves), measureFrom(k.Servers())
	if err := c.watch(ctx, urls); err != nil {
		return r, err
	}
	r = m.result()
	r.Ops, r.Scale, s.Create = int64(n), s, r.Elapsed.Seconds()
	wait.Sleep(ctx, b.quiet)

	began := time.Now()
	if err := errors.Join(c.writeAll(ctx, writer), c.await(ctx, 0)); err != nil {
		return r, err
	}
	s.Reach = time.Since(began).Seconds()
	s.grown(before, k.Servers(), leaves)
	fmt.Fprintf(os.Stderr, "created in %.0f s, reached in %.1f s\n", s.Create, s.Reach) // a large row takes minutes

	if err := c.failover(ctx, k, writer, s); err != nil {
		return r, err
	}
	err = errors.Join(c.writeAll(ctx, writer), c.await(ctx, 0))
	r.Watch = c.counts()
	return r, err
}

func memoryOf(groups ...*procs.Group) map[*procs.Proc]int64 {
	all := map[*procs.Proc]int64{}
	for _, g := range groups {
		for _, p := range g.Procs {
			_, all[p] = p.Memory()
		}
	}
	return all
}

func (s *scaled) grown(before map[*procs.Proc]int64, servers, leaves *procs.Group) {
	for p, now := range memoryOf(servers) {
		most := &s.NodeBytes
		if p.Stateless {
			most = &s.FanOutBytes
		}
		*most = max(*most, now-before[p])
	}
	for p, now := range memoryOf(leaves) {
		s.LeafBytes += now - before[p]
	}
}

// failover kills the leader while watched keys are written, and measures the time until the watches are current.
// They are current when a write has succeeded again, and each watch has delivered all writes of its key and has
// reached the last revision before the kill. A watch without events reaches it only by a request.
func (c *crowd) failover(ctx context.Context, k *drivers.Kvorum, writer *client.Client, s *scaled) error {
	leader, err := k.Leader(ctx)
	if err != nil {
		return err
	}
	var epochs sync.Map
	sub, err := writer.Conn().Subscribe(api.SubjectProgress, func(m *nats.Msg) { epochs.Store(m.Header.Get(api.HeaderEpoch), nil) })
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the connection is closed
	put := func() (int64, error) {
		wait.Sleep(ctx, scalePause)
		return c.write(ctx, writer, rand.IntN(len(c.versions)), 1)
	}
	var last int64
	for end := time.Now().Add(time.Second); time.Now().Before(end); {
		if last, err = put(); err != nil {
			return err
		}
	}
	sent, began := c.sent(), time.Now()
	_ = k.Servers().Procs[leader].Signal(syscall.SIGKILL)
	if _, err := put(); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() {
		err := c.await(ctx, last)
		s.Current = time.Since(began).Seconds()
		done <- err
	}()
	for err == nil && len(done) == 0 {
		_, err = put()
	}
	// Requests are counted for a while longer: a watch may ask again once it is current.
	for end := time.Now().Add(c.b.time); err == nil && time.Now().Before(end); {
		_, err = put()
	}
	err = errors.Join(err, <-done)
	s.Requests, s.Epochs = c.sent()-sent, -1
	for range epochs.Range {
		s.Epochs++
	}
	if err != nil {
		return fmt.Errorf("after %d requests and %d new epochs: %w", s.Requests, s.Epochs, err)
	}
	return nil
}

func scaleOf(get func(*scaled) float64) func(result) float64 {
	return of(func(r result) *scaled { return r.Scale }, get)
}

var (
	scaleCurrent  = scaleOf(func(s *scaled) float64 { return s.Current })
	scaleRequests = scaleOf(func(s *scaled) float64 { return float64(s.Requests) })
)

func scaleColumns() []column {
	perWatch := func(bytes func(*scaled) int64) func(result) float64 {
		return scaleOf(func(s *scaled) float64 { return over(float64(bytes(s)), float64(s.Watches)) })
	}
	return []column{
		spread("create s", scaleOf(func(s *scaled) float64 { return s.Create })),
		spread("reach all s", scaleOf(func(s *scaled) float64 { return s.Reach })),
		median("MB anonymous, node", nodeMemory),
		median("B/watch, node", perWatch(func(s *scaled) int64 { return s.NodeBytes })),
		median("B/watch, fan-out", perWatch(func(s *scaled) int64 { return s.FanOutBytes })),
		taken("B/watch, leaf", perWatch(func(s *scaled) int64 { return s.LeafBytes })),
		spread("kill: current s", scaleCurrent),
		spread("kill: requests", scaleRequests),
		median("kill: new epochs", scaleOf(func(s *scaled) float64 { return float64(s.Epochs) })),
		median("lost", lost), median("repeated", repeated),
	}
}
