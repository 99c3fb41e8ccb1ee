package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/waittest"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/tests/harness"
)

// stall is how long a node is paused. It is longer than the intervals of the node's flow control.
const stall = 1300 * time.Millisecond

// target is a store with one member.
type target struct {
	endpoint    string
	url         string           // of NATS; empty for etcd
	node, front *harness.Process // what stores the keys, and what etcd's clients connect to
}

// demand is a client that asks for much, and does nothing wrong.
type demand struct {
	name   string
	native bool                           // it uses Kvorum's own protocol
	run    func(*testing.T, target) error // returns what was refused or cut short
}

var demands = []demand{
	{"a bulk import", false, bulkImport},
	{"20,000 concurrent reads", false, concurrentReads},
	{"a paused node", false, pausedNode},
	{"a reconnect storm", false, reconnectStorm},
	{"pipelined puts at a paused node", true, pipelinedPuts},
}

// Whatever etcd or the previous release serves, this release serves too.
func TestDemandingClients(t *testing.T) {
	kvorum := func(t *testing.T, programs string) target {
		c := harness.StartFrom(t, programs, harness.Options{Nodes: 1, Gateways: 1, OwnUsers: true})
		return target{c.Etcd[0], c.URLs[0], c.Nodes[0], c.Gateways[0]}
	}
	// The references only decide whether a failure counts, so they run only after one.
	servedByReference := func(t *testing.T, d demand) bool {
		if !d.native && d.run(t, singleEtcd(t)) == nil {
			return true
		}
		return d.run(t, kvorum(t, harness.PreviousRelease(t))) == nil
	}
	to := kvorum(t, harness.Bin())
	for _, d := range demands {
		t.Run(d.name, func(t *testing.T) {
			err := d.run(t, to)
			if err != nil && !servedByReference(t, d) {
				t.Skipf("this machine is too slow for etcd and the previous release too: %v", err)
			}
			must.OK(t, err)
		})
	}
}

func singleEtcd(t *testing.T) target {
	ports := harness.FreePorts(t, 2)
	peer, url := "http://"+ports[0], "http://"+ports[1]
	p := harness.NewProcess(t, "etcd", etcdPath, "--data-dir", t.TempDir(), "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
		"--initial-cluster", "default="+peer, "--listen-client-urls", url, "--advertise-client-urls", url, "--log-level", "panic", "--unsafe-no-fsync")
	p.Start()
	return target{endpoint: ports[1], node: p, front: p}
}

func (to target) connect(t *testing.T) *clientv3.Client {
	t.Helper()
	cl := must.In(t).Get(clientv3.New(clientv3.Config{Endpoints: []string{to.endpoint}, Logger: zap.NewNop()}))
	t.Cleanup(func() { cl.Close() })
	return cl
}

// pause stops the node for the time of a stall.
func (to target) pause() {
	to.node.Signal(syscall.SIGSTOP)
	time.Sleep(stall)
	to.node.Signal(syscall.SIGCONT)
}

// atOnce makes n calls at the same time, and returns their failures. It repeats a call that has timed
// out or lost its connection, because a busy machine causes that too.
func atOnce(n int, call func(i int) error) error {
	var calls sync.WaitGroup
	var failed atomic.Int64
	var last atomic.Pointer[error]
	for i := range n {
		calls.Go(func() {
			err := call(i)
			for unavailable(err) {
				err = call(i)
			}
			if err != nil {
				failed.Add(1)
				last.Store(&err)
			}
		})
	}
	calls.Wait()
	if failed.Load() > 0 {
		return fmt.Errorf("%d of %d have failed: %w", failed.Load(), n, *last.Load())
	}
	return nil
}

func unavailable(err error) bool {
	var known rpctypes.EtcdError
	return errors.As(err, &known) && known.Code() == codes.Unavailable || status.Code(err) == codes.Unavailable
}

func putAll(ctx context.Context, cl *clientv3.Client, prefix string, n int, value string) error {
	return atOnce(n, func(i int) error { return must.Err(cl.Put(ctx, fmt.Sprint(prefix, i), value)) })
}

func bulkImport(t *testing.T, to target) error {
	const keys = 900
	ctx, cl := waittest.Context(t), to.connect(t)
	if err := putAll(ctx, cl, "/import/", keys, strings.Repeat("x", 100_000)); err != nil {
		return err
	}
	return atOnce(1, func(int) error {
		resp, err := cl.Get(ctx, "/import/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err == nil && resp.Count != keys {
			return fmt.Errorf("%d keys are stored", resp.Count)
		}
		return err
	})
}

func concurrentReads(t *testing.T, to target) error {
	ctx, cl := waittest.Context(t), to.connect(t)
	if err := putAll(ctx, cl, "/read/", 1, "v"); err != nil {
		return err
	}
	return atOnce(20_000, func(int) error {
		resp, err := cl.Get(ctx, "/read/0")
		if err == nil && len(resp.Kvs) != 1 {
			return errors.New("the key is missing")
		}
		return err
	})
}

// startWatch returns a watch of a prefix, once it has been created.
func startWatch(ctx context.Context, cl *clientv3.Client, prefix string) clientv3.WatchChan {
	watch := cl.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-watch
	return watch
}

// seesKeys waits until a watch has had events of n keys.
func seesKeys(watch clientv3.WatchChan, n int) error {
	keys := map[string]bool{}
	for resp := range watch {
		for _, e := range resp.Events {
			keys[string(e.Kv.Key)] = true
		}
		if resp.Err() != nil || len(keys) == n {
			return resp.Err()
		}
	}
	return fmt.Errorf("a watch has ended after %d of %d keys", len(keys), n)
}

func pausedNode(t *testing.T, to target) error {
	const keys = 2000
	ctx, cl := waittest.Context(t), to.connect(t)
	watch, first := startWatch(ctx, cl, "/paused/"), startWatch(ctx, cl, "/paused/")
	written := make(chan error, 1)
	go func() { written <- putAll(ctx, cl, "/paused/", keys, "v") }()
	<-first
	to.pause()
	if err := <-written; err != nil {
		return err
	}
	return seesKeys(watch, keys)
}

func reconnectStorm(t *testing.T, to target) error {
	ctx := waittest.Context(t)
	var clients []*clientv3.Client
	var watches []clientv3.WatchChan
	for i := range 200 {
		clients = append(clients, to.connect(t))
		watches = append(watches, startWatch(ctx, clients[i], fmt.Sprint("/storm/", i, "/")))
	}
	to.front.Kill()
	to.front.Start()
	return atOnce(len(clients), func(i int) error {
		if err := putAll(ctx, clients[i], fmt.Sprint("/storm/", i, "/"), 1, "v"); err != nil {
			return err
		}
		return seesKeys(watches[i], 1)
	})
}

// pipelinedPuts publishes far more puts than the node's flow control lets it have unanswered. A node
// may answer some of such a flood with an error, but must answer all.
func pipelinedPuts(t *testing.T, to target) error {
	const puts = 30_000
	nc := must.In(t).Get(nats.Connect(to.url, nats.NoReconnect()))
	defer nc.Close()
	inbox, replies := nc.NewInbox(), make(chan *nats.Msg, puts)
	must.In(t).Get(nc.ChanSubscribe(inbox+".*", replies))
	go func() {
		for i := range puts {
			_ = nc.PublishRequest(fmt.Sprint(api.SubjectPut, "k", i%100), fmt.Sprint(inbox, ".", i), []byte("v")) // its reply will be missing
		}
	}()
	ctx := waittest.Context(t)
	for i := range puts {
		select {
		case <-replies:
		case <-ctx.Done():
			return fmt.Errorf("%d of %d puts were answered", i, puts)
		}
		if i == puts/4 {
			to.pause()
		}
	}
	return nil
}
