//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/check/workload"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Clients of a phase. Each does one thing at a time.
const (
	kvClients    = 24
	etcdClients  = 6 // the last of these
	leaseClients = 3
	lockClients  = 4
	watchClients = 5
	// gatewayReader is the id of the client that reads through each gateway after a fault.
	gatewayReader = kvClients + lockClients + 1
)

const (
	requestPatience = 8 * time.Second
	retryPause      = 100 * time.Millisecond
	// keptRevisions is about how many revisions a compaction leaves.
	keptRevisions = 300
)

// load is the clients of one phase.
type load struct {
	c           *cluster
	rec         *recorder
	col         *collector
	phase       int
	pace        time.Duration // between two requests of one client
	revised     atomic.Int64  // the highest revision that a client has seen
	ctx         context.Context
	stop        context.CancelFunc
	writing     sync.WaitGroup // all but the watches
	watching    sync.WaitGroup
	leases      *leaseWork
	locks       *lockWork
	watches     *watchWork
	etcdWatches *etcdWatchWork
	keyValue    *keyValueWork
	subscribers *subscriberWork
	stock       *stockWork
}

// startLoad lets all clients of a phase begin.
func startLoad(c *cluster, rec *recorder, col *collector, phase, rate int, seed uint64) (*load, error) {
	l := &load{c: c, rec: rec, col: col, phase: phase, pace: time.Second * kvClients / time.Duration(rate)}
	l.ctx, l.stop = context.WithCancel(context.Background())
	l.raise(col.start.Revision)
	l.keyValue = &keyValueWork{l: l}
	if err := l.keyValue.createBucket(); err != nil {
		l.stop()
		return nil, err
	}
	rec.meter.resume()
	for i := range kvClients {
		rng := rand.New(rand.NewPCG(seed, uint64(phase*1000+i)))
		w := &kvClient{l: l, id: i, rng: rng, work: workload.New(fmt.Sprintf("p%d-c%d", phase, i), rng, i >= kvClients-etcdClients)}
		if err := w.connect(); err != nil {
			l.end()
			return nil, err
		}
		l.writing.Go(w.run)
	}
	l.writing.Go(func() { col.run(l.ctx) })
	l.writing.Go(l.compactor)
	var err error
	if l.leases, err = startLeases(l); err == nil {
		if l.locks, err = startLocks(l); err == nil {
			l.watches, err = startWatches(l)
		}
	}
	if err == nil {
		l.startEtcdLeases()
		l.etcdWatches = startEtcdWatches(l)
		err = errors.Join(l.keyValue.startClients(seed), l.keyValue.startWatchers())
	}
	if err == nil {
		err = startFeatureClients(l, seed)
	}
	if err == nil {
		err = startPipelines(l, seed)
	}
	if err == nil {
		l.stock, err = startStock(l, seed)
	}
	if err == nil && c.login != nil {
		err = startGuest(l)
	}
	if err != nil {
		l.end()
		return nil, err
	}
	l.subscribers = startSubscribers(l)
	return l, nil
}

// end stops all clients and waits for them.
func (l *load) end() {
	l.stop()
	l.writing.Wait()
}

// wait reports whether the phase still goes on after a while.
func (l *load) wait(d time.Duration) bool { return wait.Sleep(l.ctx, d) }

// urls is where a client connects: half of them to one node only, so that some
// are on every side of a partition. They wait if it is replaced by one elsewhere.
func (l *load) urls(i int) string {
	if l.c.hub != nil {
		return l.c.hub.urls(i)
	}
	if i%2 == 0 {
		nodes := l.c.present()
		return nodes[(i/2)%len(nodes)].url()
	}
	return l.c.urls()
}

// dial makes a connection to the i-th client's place.
func (l *load) dial(i int, opts ...client.Option) (*client.Client, error) {
	return l.c.connect(l.ctx, l.urls(i), append(opts, client.GivenServersOnly())...)
}

// dialPlain is like dial, without the Go client. The connection keeps reconnecting until the phase ends.
func (l *load) dialPlain(i int, opts ...nats.Option) (*nats.Conn, error) {
	return nats.Connect(l.urls(i), slices.Concat([]nats.Option{
		nats.MaxReconnects(-1), nats.ReconnectWait(100 * time.Millisecond),
		nats.RetryOnFailedConnect(true), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}),
		nats.ClosedHandler(func(nc *nats.Conn) {
			if l.ctx.Err() == nil {
				l.c.fail("client %d has given up its connection: %v", i, nc.LastError())
			}
		}),
	}, l.c.login, opts)...)
}

// kvClient puts, deletes, reads and makes transactions.
type kvClient struct {
	l      *load
	id     int
	rng    *rand.Rand
	work   *workload.Client
	caller caller
	close  func()
	n      int
}

// connect gives half of the clients the Go client and lets the others speak the
// protocol themselves, or that of etcd.
func (w *kvClient) connect() error {
	if w.id >= kvClients-etcdClients {
		e := w.l.c.newEtcdCaller(w.id)
		w.caller, w.close = e, e.close
		return nil
	}
	if w.id%4 < 2 {
		c, err := w.l.dial(w.id)
		if err != nil {
			return err
		}
		w.caller, w.close = libCaller{c}, c.Close
		return nil
	}
	nc, err := w.l.dialPlain(w.id, nats.ReconnectBufSize(-1))
	if err != nil {
		return err
	}
	// Patient enough to have requests in flight to a node that is paused.
	w.caller, w.close = rawCaller{nc, time.Duration(2+w.id) * time.Second}, nc.Close
	return nil
}

func (w *kvClient) run() {
	defer w.close()
	w.l.every(w.l.pace, func() { w.one(w.work.Next(w.l.col.start.Revision, w.l.revised.Load())) })
}

// every calls step until the phase ends, on average once in each interval.
func (l *load) every(interval time.Duration, step func()) {
	next := time.Now()
	for {
		next = next.Add(interval/2 + rand.N(interval))
		if late := time.Since(next); late > 0 {
			next = next.Add(late) // what was missed is not made up for
		}
		if !wait.Sleep(l.ctx, time.Until(next)) {
			return
		}
		step()
	}
}

// one makes one request and records it.
func (w *kvClient) one(req proto.Message) {
	w.n++
	// Some give up early, so that outcomes stay unknown.
	patience := requestPatience
	if w.rng.IntN(30) == 0 {
		patience = time.Duration(1+w.rng.IntN(300)) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	op := check.Op{Client: w.id, Request: req}
	if writes(req) {
		op.MsgID = fmt.Sprintf("p%d-c%d-%d", w.l.phase, w.id, w.n)
	}
	op.Call = w.l.rec.now()
	resp, err := w.caller.call(ctx, req, op.MsgID)
	unknown := unknownOutcome(err)
	for again := w.rng.IntN(4) > 0; unknown && again && ctx.Err() == nil && w.l.ctx.Err() == nil; {
		if _, raw := w.caller.(rawCaller); !raw {
			break // the client has repeated it already
		}
		resp, err = w.caller.call(ctx, req, op.MsgID)
		// Only an answer says more than was known before.
		unknown = err != nil && api.KindOf(err) != api.KindCompareFailed
	}
	op.Response, op.Repeated = resp.Message, resp.repeated
	if err == nil {
		w.l.raise(w.work.Learn(req, resp.Message))
	}
	w.l.rec.op(op, err, unknown)
}

// compactor forgets the past now and then, through either API, but only what was collected.
func (l *load) compactor() {
	c, err := l.dial(1)
	if err != nil {
		return
	}
	defer c.Close()
	etcd := l.c.newEtcdCaller(0)
	defer etcd.close()
	for l.wait(2*time.Second + rand.N(5*time.Second)) {
		target := l.col.revision() - keptRevisions
		if target <= l.col.start.Revision {
			continue
		}
		req := &kvpb.CompactRequest{Revision: target, Physical: rand.IntN(3) == 0}
		op := check.Op{Client: kvClients, Request: req, Call: l.rec.now()}
		ctx, cancel := context.WithTimeout(context.Background(), requestPatience)
		resp, err := []caller{libCaller{c}, etcd}[rand.IntN(2)].call(ctx, req, "")
		cancel()
		op.Response, op.Repeated = resp.Message, resp.repeated
		l.rec.op(op, err, unknownOutcome(err))
	}
}

// raise notes a revision that was seen.
func (l *load) raise(revision int64) {
	for {
		old := l.revised.Load()
		if revision <= old || l.revised.CompareAndSwap(old, revision) {
			return
		}
	}
}
