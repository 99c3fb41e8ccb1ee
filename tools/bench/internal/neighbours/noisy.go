package neighbours

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/pattern"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

const (
	noisyUser    = "noisy" // also the name of its role and its bucket
	noisyPrefix  = "/noisy/"
	guestUser    = "guest" // has no role
	refusedBytes = 8_000_000
)

// misbehaviour is what the noisy client does in a row: one action, repeated.
type misbehaviour struct {
	name, text, user string
	// times is the number of actions, which may take noisyGrace longer than --time. With 0, the client repeats the
	// action until --time has passed. inFlight is the number of concurrent actions.
	times, inFlight int
	valueBytes      int
	fills           bool // the store is small, and Kvorum has a quota
	kvorum, etcd    action
	// like names another row, whose result on etcd is used for comparison if this row has no action for etcd.
	like string
}

// action performs one misbehaviour, such as sending one large put. i counts the actions of a row from 1, and
// serves to make keys and reply subjects distinct.
type action func(n *noisy, ctx context.Context, i int) error

var misbehaviours = []misbehaviour{
	{name: "polls", text: "abandons 1,100 polls, without any role", user: guestUser, times: 1100, inFlight: 1, kvorum: (*noisy).poll},
	{name: "flood", text: "sends 150,000 puts without waiting", user: noisyUser, times: 150_000, inFlight: 10_000, valueBytes: 16,
		kvorum: publishTo(api.SubjectPut + noisyUser), etcd: (*noisy).etcdPut},
	{name: "flood-keyvalue", text: "the same through the KeyValue API", user: noisyUser, times: 150_000, inFlight: 1, valueBytes: 16,
		kvorum: publishTo("$KV." + noisyUser), like: "flood"},
	{name: "large", text: "keeps 48 puts of 1 MiB in flight", user: noisyUser, inFlight: 48, valueBytes: 1 << 20, kvorum: (*noisy).put, etcd: (*noisy).etcdPut},
	{name: "large-denied", text: "the same without permission", user: guestUser, inFlight: 48, valueBytes: 1 << 20, kvorum: (*noisy).put, etcd: (*noisy).etcdPut},
	{name: "refused", text: "sends two requests of 8 MB that are refused", user: guestUser, times: 2, inFlight: 1, valueBytes: refusedBytes,
		kvorum: (*noisy).tooManyElements, etcd: (*noisy).etcdPut},
	{name: "connections", text: "leaks connections up to the limit", user: guestUser, inFlight: 4, kvorum: (*noisy).connect, etcd: (*noisy).etcdConnect},
	{name: "subscriptions", text: "leaks 250,000 subscriptions or watches", user: noisyUser, times: 250_000, inFlight: 1, kvorum: (*noisy).subscribe, etcd: (*noisy).etcdWatch},
	{name: "message-ids", text: "makes 18,000 writes with 3.8 KB replies", user: noisyUser, times: 18_000, inFlight: 64, valueBytes: 3800,
		kvorum: (*noisy).putWithReply, etcd: (*noisy).etcdPutWithReply},
	{name: "quota", text: "fills a store of 64 MiB; on Kvorum, with a quota of 16 MiB", user: noisyUser, inFlight: 8, valueBytes: 64 << 10, fills: true,
		kvorum: (*noisy).put, etcd: (*noisy).etcdPut},
}

// noisy is the misbehaving client. It does not back off, and on Kvorum mostly bypasses the Go client, which would.
type noisy struct {
	misbehaviour
	url     string
	value   []byte
	nc      *nats.Conn
	client  *client.Client
	etcd    *clientv3.Client
	watches pb.Watch_WatchClient
	leaked  chan any // keeps leaked connections reachable, so that no finalizer closes them
}

// errDone ends a row's actions early.
var errDone = errors.New("the limit is reached")

// runNoisy is the process of the noisy client. It performs the actions of one row, prints how many succeeded and
// failed, and then keeps its connections open until ctx ends.
func runNoisy(ctx context.Context, o neighbourOptions) (err error) {
	m := misbehaviours[slices.IndexFunc(misbehaviours, func(m misbehaviour) bool { return pattern.MatchesAny(o.rows, m.name) })]
	n := &noisy{misbehaviour: m, url: o.noisyAt, value: make([]byte, m.valueBytes), leaked: make(chan any, o.openFiles)}
	_, _ = rand.Read(n.value) // never fails
	act := m.kvorum
	if o.systems[0] == "etcd" {
		act = m.etcd
		if n.etcd, err = loginEtcd(ctx, n.url, m.user); err == nil {
			n.watches, err = pb.NewWatchClient(n.etcd.ActiveConnection()).Watch(ctx)
		}
	} else if n.nc, err = n.dial(); err == nil {
		n.client = client.New(n.nc)
		_, err = n.nc.Subscribe(noisyInbox+"*", func(*nats.Msg) {})
	}
	if err != nil {
		return err
	}
	if m.times > 0 {
		o.time += noisyGrace
	}
	acting, stop := context.WithTimeout(ctx, o.time)
	defer stop()
	var next, succeeded atomic.Int64
	var errs stats.Tally
	go func() {
		defer stop()
		_ = procs.InParallel(m.inFlight, func(int) error {
			for i := int(next.Add(1)); acting.Err() == nil && (m.times == 0 || i <= m.times); i = int(next.Add(1)) {
				if err := act(n, acting, i); errors.Is(err, errDone) {
					break
				} else if err == nil {
					succeeded.Add(1)
				} else if acting.Err() == nil {
					errs.Add(err)
				}
			}
			return nil
		})
	}()
	<-acting.Done()
	failed, texts := errs.Take()
	fmt.Printf("%d done, %d failed\t%v\n", succeeded.Load(), failed, texts)
	<-ctx.Done()
	runtime.KeepAlive(n)
	return nil
}

const noisyInbox = "_INBOX.noisy."

func (n *noisy) dial() (*nats.Conn, error) {
	return nats.Connect(loginURL(n.url, n.user), nats.IgnoreDiscoveredServers(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
}

// key returns the key of action number i. A row that fills the store uses a new key each time, and the other rows
// cycle through 16 keys.
func (n *noisy) key(i int) string {
	if !n.fills {
		i %= 16
	}
	return strconv.Itoa(i)
}

func (n *noisy) poll(_ context.Context, i int) error {
	return n.nc.PublishRequest(api.SubjectFeed, noisyInbox+strconv.Itoa(i), []byte(`{"after":"1000000000","wait":"60s","key":"/x"}`))
}

func publishTo(subject string) action {
	return func(n *noisy, _ context.Context, i int) error {
		return n.nc.PublishRequest(subject+"."+n.key(i), noisyInbox+strconv.Itoa(i), n.value)
	}
}

func (n *noisy) request(ctx context.Context, m *nats.Msg) error {
	reply, err := n.nc.RequestMsgWithContext(ctx, m)
	if err != nil {
		return err
	}
	if err := api.ParseError(reply.Header, reply.Data); err != nil {
		return err
	}
	return nil
}

func (n *noisy) put(ctx context.Context, i int) error {
	return n.request(ctx, &nats.Msg{Subject: api.SubjectPut + noisyUser + "." + n.key(i), Data: n.value})
}

// tooManyElements sends a request with millions of empty list elements. Odd actions send it to the fan-out, and
// even actions to the leader.
func (n *noisy) tooManyElements(ctx context.Context, i int) error {
	subject, tag := api.SubjectSync, byte(3<<3|2)
	if i%2 == 0 {
		subject, tag = api.SubjectTxn, 2<<3|2
	}
	return n.request(ctx, &nats.Msg{Subject: subject, Header: nats.Header{api.HeaderContentType: {"application/protobuf"}},
		Data: bytes.Repeat([]byte{tag, 0}, len(n.value)/2)})
}

// leak keeps a new connection, unless this process is about to run out of files.
func (n *noisy) leak(i int, dial func() (any, error)) error {
	const ownFiles = 64
	if i > cap(n.leaked)-ownFiles {
		return errDone
	}
	c, err := dial()
	n.leaked <- c
	return err
}

func (n *noisy) connect(_ context.Context, i int) error {
	return n.leak(i, func() (any, error) { return n.dial() })
}

func (n *noisy) subscribe(context.Context, int) error {
	_, err := n.nc.ChanSubscribe(nats.NewInbox(), make(chan *nats.Msg))
	return err
}

func (n *noisy) putWithReply(ctx context.Context, i int) error {
	_, err := n.client.Put(ctx, noisyPrefix+n.key(i), n.value, client.WithPrev(), client.MsgID(strconv.Itoa(i)))
	return err
}

func (n *noisy) etcdPut(ctx context.Context, i int) error {
	_, err := n.etcd.Put(ctx, noisyPrefix+n.key(i), string(n.value))
	return err
}

func (n *noisy) etcdPutWithReply(ctx context.Context, i int) error {
	_, err := n.etcd.Put(ctx, noisyPrefix+n.key(i), string(n.value), clientv3.WithPrevKV())
	return err
}

// etcdConnect does not log in: a password costs etcd so much CPU that the leak would not reach the limit.
func (n *noisy) etcdConnect(ctx context.Context, i int) error {
	return n.leak(i, func() (any, error) {
		c, err := drivers.DialEtcd([]string{n.url})
		if err == nil {
			_, err = c.AuthStatus(ctx)
		}
		if ctx.Err() == nil && c != nil {
			err = nil // any answer shows that it is connected
		}
		return c, err
	})
}

func (n *noisy) etcdWatch(_ context.Context, i int) error {
	if i == 1 {
		go func() {
			for err := error(nil); err == nil; {
				_, err = n.watches.Recv()
			}
		}()
	}
	create := &pb.WatchCreateRequest{Key: []byte(noisyPrefix + strconv.Itoa(i))}
	return n.watches.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
}
