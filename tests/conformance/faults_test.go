package conformance

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/tests/harness"
	"github.com/kvorum/kvorum/tests/testseed"
)

var faultsTime = flag.Duration("faults.time", 0, "how long TestFaults goes on with random faults after it has injected each once")

const (
	fencedKey = "/fenced"
	// contendedTTL is short enough for the faults to end leases, and for waiters to get past a lost one.
	contendedTTL = 5
)

// worker is a driver with a workload, a watch and a contender, and with what they have recorded.
type worker struct {
	*driver
	library library
	number  int
	proxy   *proxy
	watch   *call
	writes  atomic.Int64 // acknowledged ones
	turns   atomic.Int64 // holds of the lock that ended without a loss
	ops     []check.Op
	holds   []check.Hold
	failure [2]error // of the workload and of the contender
}

// TestFaults lets all libraries use the same keys and the same lock while nodes, fan-outs, the network
// and the clients themselves fail.
func TestFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	seeds := testseed.New(t)
	c := harness.Start(t, harness.Options{Fanouts: 2, OwnUsers: true})
	s := &scene{t: t, ctx: t.Context(), cluster: c, admin: c.Client()}
	start := s.put("/start", "")
	var workers []*worker
	for _, l := range libraries() {
		if l.missing != "" { // TestScenarios reports it.
			continue
		}
		s.library = l
		w := &worker{library: l, number: len(workers) + 1, proxy: startProxy(t, c.URLs)}
		w.driver = s.connectTo(command{Servers: strings.Join(w.proxy.urls, ","), Timeout: 10})
		workers = append(workers, w)
		if !l.watchesPrefixes() {
			continue
		}
		waittest.Until(t, "the watch", func() bool {
			w.watch = w.send(command{Op: "watch", Key: []byte(watched), Revision: start})
			return w.watch.next().Error == ""
		})
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var running sync.WaitGroup
	var newest atomic.Int64
	newest.Store(start)
	for _, w := range workers {
		run := func(slot int, work func() error) {
			running.Go(func() {
				for ctx.Err() == nil && w.failure[slot] == nil {
					w.failure[slot] = work()
					time.Sleep(pollInterval) // This only limits the load.
				}
				stop()
			})
		}
		random := rand.New(rand.NewPCG(seeds.Uint64(), 0))
		run(0, func() error { return w.request(random, &newest) })
		run(1, w.contend)
	}
	n := &nemesis{scene: s, running: ctx, workers: workers, random: seeds}
	n.run()
	stop()
	running.Wait()

	last := s.put(watched+"last", "")
	h := s.history()
	h.Others = func(key []byte) bool {
		return !strings.HasPrefix(string(key), watched) || string(key) == watched+"last"
	}
	var watches []check.Watch
	var holds []check.Hold
	for _, w := range workers {
		var changes []reply
		var failure reply
		if w.watch != nil {
			changes, failure = changesUpTo(w.watch, last)
			watches = append(watches, recordedWatch(h, w.name, watched, start, changes))
		}
		if err := errors.Join(w.failure[0], w.failure[1], expect("the watch", failure, "")); err != nil {
			t.Errorf("%s: %v", w.name, err)
		}
		h.Ops = append(h.Ops, w.ops...)
		holds = append(holds, w.holds...)
		t.Logf("client %d is %s: %d requests, %d changes, %d holds of which %d were lost",
			w.number, w.name, len(w.ops), len(changes), len(w.holds), len(w.holds)-int(w.turns.Load()))
	}
	s.keep("clients", map[string]any{"requests": h.Ops, "watches": watches, "holds": holds})
	must.OK(t, errors.Join(check.Linearizable(h), check.Watches(h.Events, nil, watches), check.Locks(h, holds, 0), checkFences(h)))
}

// request makes and records one random request. newest is the highest revision that any reply has shown.
func (w *worker) request(random *rand.Rand, newest *atomic.Int64) error {
	key := fmt.Appendf(nil, "%s%d", watched, random.IntN(3))
	value := fmt.Appendf(nil, "%d-%d", w.number, len(w.ops))
	var cmd command
	op := check.Op{Client: w.number}
	kinds := 4
	if w.library.example != nil { // The examples have neither lists nor transactions.
		kinds = 2
	}
	switch random.IntN(kinds) {
	case 0:
		cmd = command{Op: "put", Key: key, Value: value}
		op.Request = &kvpb.PutRequest{Key: key, Value: value}
	case 1:
		cmd = command{Op: "get", Key: key}
		op.Request = &kvpb.RangeRequest{Key: key}
	case 2:
		cmd = command{Op: "list", Key: []byte(watched)}
		op.Request = &kvpb.RangeRequest{Key: []byte(watched), RangeEnd: []byte("/w0")}
	default:
		cmd = command{Op: "swap", Keys: [][]byte{key, []byte(watched + "copy")}, Value: value}
		for _, e := range w.do(command{Op: "get", Key: key}).Entries {
			cmd.Revision = e.ModRevision
		}
		txn := &kvpb.TxnRequest{Compare: []*kvpb.Compare{{Target: kvpb.Compare_MOD, Key: key, Number: cmd.Revision}}}
		for _, key := range cmd.Keys {
			txn.Success = append(txn.Success, &kvpb.RequestOp{Request: &kvpb.RequestOp_Put{Put: &kvpb.PutRequest{Key: key, Value: value}}})
		}
		op.Request = txn
	}
	op.Call = now()
	floor := newest.Load() // It is read second, so that it covers every reply from before op.Call.
	r := w.do(cmd)
	if r.Error != "" && !r.temporary() {
		return expect(cmd.Op, r, "")
	}
	if r.Error == "" {
		if cmd.Op == "get" {
			// A get does not return the store's revision. It is placed at the earliest one that it can have seen.
			r.Revision = floor
			for _, e := range r.Entries {
				r.Revision = max(floor, e.ModRevision)
			}
		}
		for seen := newest.Load(); seen < r.Revision && !newest.CompareAndSwap(seen, r.Revision); {
			seen = newest.Load()
		}
	}
	w.record(op, cmd, r)
	return nil
}

func (w *worker) record(op check.Op, cmd command, r reply) {
	op.Return = now()
	switch {
	case r.MaybeApplied:
		op.Return = check.Unknown
	case r.Error != "":
		op.Err = errors.New(r.Message)
	case cmd.Op == "put":
		op.Response = &kvpb.PutResponse{Revision: r.Revision}
		w.writes.Add(1)
	case cmd.Op == "swap":
		response := &kvpb.TxnResponse{Revision: r.Revision, Succeeded: r.Succeeded}
		for range cmd.Keys {
			if r.Succeeded {
				response.Responses = append(response.Responses, &kvpb.ResponseOp{Response: &kvpb.ResponseOp_Put{Put: &kvpb.PutResponse{}}})
			}
		}
		op.Response = response
	default:
		response := &kvpb.RangeResponse{Revision: r.Revision, Count: int64(len(r.Entries))}
		for _, e := range r.Entries {
			response.Kvs = append(response.Kvs, e.proto())
		}
		op.Response = response
	}
	w.ops = append(w.ops, op)
}

// contend takes the lock, writes its fence under it, and releases it.
func (w *worker) contend() error {
	lock := w.send(lockCommand(contendedTTL))
	r := lock.next()
	if r.temporary() || r.Error == "lease_not_found" || r.Error == "not_held" { // Go reports a lost place.
		return nil
	}
	if r.Error == "" {
		write := w.do(command{Op: "fenced", Target: lock.id, Key: []byte(fencedKey), Value: fmt.Append(nil, r.Fence)})
		if !write.temporary() && write.Error != "lock_lost" && write.Error != "" {
			return expect("a fenced write", write, "")
		}
		r = w.stop(lock)
	}
	if r.From != 0 {
		w.holds = append(w.holds, recordedHold(w.number, lockName, r))
	}
	if r.Error == "" {
		w.turns.Add(1)
	} else if r.Error != "lock_lost" {
		return expect("the lock", r, "")
	}
	return nil
}

// checkFences demands that each fenced write was applied while its fence was the first in the queue.
func checkFences(h check.History) error {
	contenders := map[string]int64{}
	for _, e := range h.Events {
		key := string(e.Kv.Key)
		switch {
		case strings.HasPrefix(key, queue) && e.Type == kvpb.Event_PUT:
			contenders[key] = e.Kv.CreateRevision
		case strings.HasPrefix(key, queue):
			delete(contenders, key)
		case key == fencedKey:
			first := check.Unknown
			for _, fence := range contenders {
				first = min(first, fence)
			}
			if string(e.Kv.Value) != fmt.Sprint(first) {
				return fmt.Errorf("revision %d was written with the fence %s, and the holder's was %d", e.Kv.ModRevision, e.Kv.Value, first)
			}
		}
	}
	return nil
}

// nemesis injects faults. A fault lasts until every client that can has made progress despite it.
type nemesis struct {
	*scene
	running context.Context // It ends early if a worker fails.
	workers []*worker
	random  *rand.Rand
}

func (n *nemesis) run() {
	faults := []func(){n.killLeader, n.pauseLeader, n.pauseFollower, n.killFanout, n.dropMessages, n.pauseClient}
	n.awaitProgress(nil)
	for _, fault := range faults {
		fault()
	}
	for end := time.Now().Add(*faultsTime); time.Now().Before(end) && n.running.Err() == nil; {
		faults[n.random.IntN(len(faults))]()
	}
	n.awaitProgress(nil)
}

func (n *nemesis) awaitProgress(except *worker) {
	var writes, turns []int64
	for _, w := range n.workers {
		writes, turns = append(writes, w.writes.Load()), append(turns, w.turns.Load())
	}
	for i, w := range n.workers {
		waittest.Until(n.t, w.name+" to make progress", func() bool {
			return w == except || n.running.Err() != nil || w.writes.Load() > writes[i]+1 && w.turns.Load() > turns[i]+1
		})
	}
}

func (n *nemesis) killLeader() {
	leader := n.cluster.Leader()
	n.cluster.Nodes[leader].Kill()
	n.awaitProgress(nil)
	n.cluster.Nodes[leader].Start()
	n.cluster.AwaitStatus("the node to return", n.admin, leader, (*kvpb.StatusResponse).GetReady)
}

func (n *nemesis) pauseLeader()   { n.pause(n.cluster.Nodes[n.cluster.Leader()], nil) }
func (n *nemesis) pauseFollower() { n.pause(n.cluster.Nodes[(n.cluster.Leader()+1)%3], nil) }

// pauseClient lasts past the client's TTL if it holds the lock or waits for it.
func (n *nemesis) pauseClient() {
	w := n.workers[n.random.IntN(len(n.workers))]
	n.pause(w.process, w)
}

func (n *nemesis) pause(p *harness.Process, except *worker) {
	p.Signal(syscall.SIGSTOP)
	n.awaitProgress(except)
	p.Signal(syscall.SIGCONT)
}

func (n *nemesis) killFanout() {
	fanout := n.cluster.Fanouts[n.random.IntN(2)]
	fanout.Kill()
	n.awaitProgress(nil)
	fanout.Start()
}

func (n *nemesis) dropMessages() {
	for _, w := range n.workers {
		random := rand.New(rand.NewPCG(n.random.Uint64(), 0))
		w.proxy.setDrop(func(string) bool { return random.IntN(6) == 0 })
	}
	n.awaitProgress(nil)
	for _, w := range n.workers {
		w.proxy.setDrop(nil)
	}
}
