//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// What a noisy client does at most. The checkers keep every event, so the writes are few.
const (
	noisyKeys         = "/noisy/"
	noisyInbox        = "_INBOX.noisy."
	noisyTime         = 10 * time.Second
	floodPuts         = 20_000 // more than a sender may have unanswered
	largePuts         = 48
	largePutBytes     = 768 << 10 // fits the hub's messages
	abandonedPolls    = 1100
	leakedConnections = 200
	leakedInboxes     = 400 // of each connection
	quotaKeys         = 20
)

// noisy is a misbehaving client. Its requests may fail: the judgement is about those of the others.
type noisy struct {
	*fault
	url   string
	conns []*nats.Conn
}

// misbehave makes a fault of what a noisy client does at one node. Its keys are deleted afterwards.
func misbehave(act func(n *noisy, ctx context.Context, nc *nats.Conn) error) func(*fault) error {
	return func(f *fault) error {
		at := pick(f, f.c.present())
		n := &noisy{fault: f, url: at.url()}
		err := f.requireReplies(func() error {
			defer n.disconnect()
			nc, err := n.awaitConnection()
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(f.ctx, noisyTime)
			defer cancel()
			if err := act(n, ctx, nc); err != nil {
				f.note("%v", err)
			}
			f.hold(time.Second, 2*time.Second)
			return nil
		})
		if err != nil {
			return f.unlessInterrupted(err)
		}
		return f.c.until(context.WithoutCancel(f.ctx), "the deletion of the noisy client's keys", func() error {
			_, err := f.c.admin.DeleteRange(context.WithoutCancel(f.ctx), client.Prefix(noisyKeys))
			return err
		})
	}
}

func (n *noisy) connect() (*nats.Conn, error) {
	opts := []nats.Option{nats.NoReconnect(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})}
	if n.c.login != nil {
		opts = append(opts, nats.UserInfo(noisyName, noisyName))
	}
	nc, err := nats.Connect(n.url, opts...)
	if err == nil {
		n.conns = append(n.conns, nc)
	}
	return nc, err
}

// awaitConnection repeats connect, because a login can time out on a busy machine.
func (n *noisy) awaitConnection() (nc *nats.Conn, err error) {
	err = n.c.until(n.ctx, "a connection of the noisy client", func() error {
		nc, err = n.connect()
		return err
	})
	return nc, err
}

func (n *noisy) disconnect() {
	for _, nc := range n.conns {
		nc.Close()
	}
}

// publish sends requests whose replies nobody reads.
func publish(ctx context.Context, nc *nats.Conn, count int, message func(i int) *nats.Msg) error {
	for i := 0; i < count && ctx.Err() == nil; i++ {
		m := message(i)
		m.Reply = noisyInbox + strconv.Itoa(i)
		if err := nc.PublishMsg(m); err != nil {
			return err
		}
	}
	return nc.FlushWithContext(ctx)
}

// noisyPut is a put of which only every n-th can succeed. The others have a false condition, and still enter the log.
func noisyPut(value []byte, n int) func(i int) *nats.Msg {
	return func(i int) *nats.Msg {
		m := &nats.Msg{Subject: api.SubjectPut + "noisy.key", Data: value}
		if i%n != 0 {
			m.Header = nats.Header{api.HeaderIfRevision: {"1"}}
		}
		return m
	}
}

func (*noisy) flood(ctx context.Context, nc *nats.Conn) error {
	return publish(ctx, nc, floodPuts, noisyPut([]byte("flood"), 10))
}

func (*noisy) putLarge(ctx context.Context, nc *nats.Conn) error {
	return publish(ctx, nc, largePuts, noisyPut(make([]byte, largePutBytes), 12))
}

func (*noisy) abandonPolls(ctx context.Context, nc *nats.Conn) error {
	return publish(ctx, nc, abandonedPolls, func(int) *nats.Msg {
		return &nats.Msg{Subject: api.SubjectFeed, Data: []byte(`{"after":"1000000000","wait":"20s","key":"/noisy/key"}`)}
	})
}

func (n *noisy) leak(ctx context.Context, _ *nats.Conn) error {
	for i := 0; i < leakedConnections && ctx.Err() == nil; i++ {
		nc, err := n.connect()
		for k := 0; k < leakedInboxes && err == nil; k++ {
			_, err = nc.ChanSubscribe(nats.NewInbox(), make(chan *nats.Msg))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// exceedQuota writes ten times the keys of a quota at once. The run fails if more than those are acknowledged.
func (n *noisy) exceedQuota(ctx context.Context, nc *nats.Conn) error {
	prefix := fmt.Sprintf("%s%d/", noisyKeys, n.rng.Uint32())
	if _, err := n.c.admin.SetQuota(ctx, prefix, client.QuotaAmounts{Keys: quotaKeys}); err != nil {
		return err
	}
	c := client.New(nc)
	defer c.Close()
	var accepted, refused atomic.Int64
	var puts sync.WaitGroup
	for i := range 10 * quotaKeys {
		puts.Go(func() {
			if _, err := c.Put(ctx, prefix+strconv.Itoa(i), nil); err == nil {
				accepted.Add(1)
			} else if errors.Is(err, client.ErrQuotaExceeded) {
				refused.Add(1)
			}
		})
	}
	puts.Wait()
	n.note("%d puts accepted, %d refused", accepted.Load(), refused.Load())
	if accepted.Load() > quotaKeys {
		n.c.fail("a quota of %d keys on %s admitted %d", quotaKeys, prefix, accepted.Load())
	}
	return n.c.admin.RemoveQuota(ctx, prefix)
}
