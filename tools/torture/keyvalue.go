//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/kvorum/kvorum/internal/testkit/check"
	"github.com/kvorum/kvorum/internal/testkit/check/workload"
)

const (
	keyValueClients = 4
	// The bucket adopts the keys of the native clients.
	bucketName    = "k"
	bucketHistory = 16
	// keyValueDomain is the default JetStream domain of the nodes.
	keyValueDomain = "kvorum"
)

// keyValueWork is the clients of the NATS KeyValue API in one phase, and what they saw.
type keyValueWork struct {
	l *load

	mu      sync.Mutex
	calls   []check.KeyValueOp
	watches []*check.KeyValueWatch
}

func entryKey(native string) string {
	return strings.ReplaceAll(strings.TrimPrefix(native, "/"+bucketName+"/"), "/", ".")
}

func nativeKey(key string) string { return "/" + bucketName + "/" + strings.ReplaceAll(key, ".", "/") }

// createBucket creates the bucket, or finds it from an earlier phase.
func (work *keyValueWork) createBucket() error {
	b, err := work.connect(work.l.c.urls(), true)
	if err != nil {
		return err
	}
	defer b.js.Conn().Close()
	return work.l.c.until(work.l.ctx, "the bucket", func() error {
		_, err := b.js.CreateKeyValue(context.Background(), jetstream.KeyValueConfig{Bucket: bucketName, History: bucketHistory})
		return err
	})
}

// startClients starts the callers, half of them with the JetStream domain.
func (work *keyValueWork) startClients(seed uint64) error {
	l := work.l
	for i := range keyValueClients {
		b, err := work.connect(l.urls(i), i >= keyValueClients/2)
		if err != nil {
			return err
		}
		rng := rand.New(rand.NewPCG(seed, uint64(l.phase*1000+500+i)))
		c := &keyValueClient{work: work, id: 500 + i, bucket: b, rng: rng, known: map[string]int64{},
			draw: workload.New(fmt.Sprintf("p%d-kv%d", l.phase, i), rng, false)}
		l.writing.Go(c.run)
	}
	return nil
}

// bucketConn is a connection of nats.go's KeyValue API.
type bucketConn struct {
	js     jetstream.JetStream
	kv     jetstream.KeyValue // nil until open has succeeded
	prefix string             // of the subjects of writes
}

func (work *keyValueWork) connect(urls string, inDomain bool) (*bucketConn, error) {
	nc, err := nats.Connect(urls, append([]nats.Option{
		nats.MaxReconnects(-1), nats.ReconnectWait(100 * time.Millisecond), nats.ReconnectBufSize(-1), nats.RetryOnFailedConnect(true),
		nats.PingInterval(2 * time.Second), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}),
	}, work.l.c.login...)...)
	if err != nil {
		return nil, err
	}
	b := &bucketConn{prefix: "$KV." + bucketName + "."}
	if inDomain || work.l.c.hub != nil {
		b.prefix = "$JS." + keyValueDomain + ".API." + b.prefix
		b.js, err = jetstream.NewWithDomain(nc, keyValueDomain)
	} else {
		b.js, err = jetstream.New(nc)
	}
	if err != nil {
		nc.Close()
	}
	return b, err
}

// open reports whether the bucket could be looked up, now or before.
func (b *bucketConn) open() bool {
	if b.kv == nil {
		b.kv, _ = b.js.KeyValue(context.Background(), bucketName) // the caller tries again
	}
	return b.kv != nil
}

// remove sends what Delete and Purge send, because they do not return the marker's revision.
func (b *bucketConn) remove(ctx context.Context, key string, purge bool) (uint64, error) {
	m := nats.NewMsg(b.prefix + key)
	m.Header.Set("KV-Operation", "DEL")
	if purge {
		m.Header.Set("KV-Operation", "PURGE")
		m.Header.Set(jetstream.MsgRollup, jetstream.MsgRollupSubject)
	}
	ack, err := b.js.PublishMsg(ctx, m)
	if err != nil {
		return 0, err
	}
	return ack.Sequence, nil
}

// keyValueClient makes one call at a time.
type keyValueClient struct {
	work   *keyValueWork
	id     int
	bucket *bucketConn
	rng    *rand.Rand
	draw   *workload.Client
	known  map[string]int64 // the revision that it last saw of each key
	last   []byte           // the key of its last call
}

func (c *keyValueClient) run() {
	defer c.bucket.js.Conn().Close()
	for l := c.work.l; l.wait(l.pace/2 + rand.N(l.pace)); {
		if c.bucket.open() {
			c.one()
		}
	}
}

func (c *keyValueClient) next() check.KeyValueOp {
	op := check.KeyValueOp{Client: c.id}
	op.Key, op.Value = c.draw.NextEntry()
	switch n := c.rng.IntN(100); {
	case n < 40:
		op.Method, op.Value = check.KeyValueGet, nil
	case n < 60:
		op.Method = check.KeyValuePut
	case n < 70:
		op.Method = check.KeyValueCreate
	case n < 78:
		op.Method, op.Value = check.KeyValueDelete, nil
	default:
		if c.last != nil && c.rng.IntN(4) > 0 {
			op.Key = c.last // so that many updates succeed
		}
		op.Method, op.Expected = check.KeyValueUpdate, c.known[string(op.Key)]
	}
	c.last = op.Key
	return op
}

// one makes a call and records it.
func (c *keyValueClient) one() {
	patience := 8 * time.Second
	if c.rng.IntN(30) == 0 {
		patience = time.Duration(1+c.rng.IntN(300)) * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	op, rec := c.next(), c.work.l.rec
	op.Call = rec.now()
	revision, err := c.call(ctx, &op)
	op.Return, op.Revision = rec.now(), int64(revision)
	switch {
	case err == nil:
		c.known[string(op.Key)] = op.Revision
	case op.Method == check.KeyValueGet && errors.Is(err, jetstream.ErrKeyNotFound):
	case op.Method == check.KeyValueGet:
		return // a read without an answer says nothing
	case errors.Is(err, jetstream.ErrKeyExists) && (op.Method == check.KeyValueCreate || op.Method == check.KeyValueUpdate):
	default:
		op.Return = check.Unknown
	}
	c.work.mu.Lock()
	defer c.work.mu.Unlock()
	c.work.calls = append(c.work.calls, op)
}

func (c *keyValueClient) call(ctx context.Context, op *check.KeyValueOp) (revision uint64, err error) {
	kv, key := c.bucket.kv, entryKey(string(op.Key))
	switch op.Method {
	case check.KeyValuePut:
		return kv.Put(ctx, key, op.Value)
	case check.KeyValueCreate:
		return kv.Create(ctx, key, op.Value)
	case check.KeyValueUpdate:
		return kv.Update(ctx, key, op.Value, uint64(op.Expected))
	case check.KeyValueDelete:
		return c.bucket.remove(ctx, key, c.rng.IntN(4) == 0)
	}
	e, err := kv.Get(ctx, key)
	if err != nil {
		return 0, err
	}
	op.Value = e.Value()
	return e.Revision(), nil
}

// busyPhase is a number of native operations beside which some KeyValue write must succeed.
const busyPhase = 2000

// merge adds the calls to the history of the native clients.
func (work *keyValueWork) merge(h check.History) (check.History, error) {
	if len(h.Ops) > busyPhase && !slices.ContainsFunc(work.calls, func(op check.KeyValueOp) bool { return op.Method != check.KeyValueGet && op.Revision != 0 }) {
		return h, errors.New("no write of the KeyValue API was acknowledged")
	}
	return h.WithKeyValue(work.calls)
}
