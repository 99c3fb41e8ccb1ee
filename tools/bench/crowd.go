package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/procs"
)

// crowd holds the watches of a scale row. A million goroutines would be too expensive, so one reader for each
// connection polls that connection's watches in turn.
type crowd struct {
	b        *bench
	layout   layout
	clients  []*client.Client
	watches  []member
	versions []atomic.Int64 // the last acknowledged version of each key
	puts     atomic.Int64
	// Deliveries that skipped a version, and those that repeated one.
	skipped, repeated atomic.Int64
}

// member is a watch, and the version of its key that it has delivered.
type member struct {
	*client.Watcher
	version int64
}

const (
	// crowdConnecting is the number of connections that create watches concurrently, and crowdCreators is the number
	// of goroutines that do so on each connection.
	crowdConnecting = 16
	crowdCreators   = 32
	// crowdPoll is how often a reader looks at a watch that is behind.
	crowdPoll = 50 * time.Millisecond
)

func newCrowd(b *bench, l layout, n int) *crowd {
	keys := n
	if l.shared {
		keys = min(n, l.perConnection)
	}
	return &crowd{b: b, layout: l, watches: make([]member, n), versions: make([]atomic.Int64, keys),
		clients: make([]*client.Client, (n+l.perConnection-1)/l.perConnection)}
}

func (c *crowd) keyOf(watch int) int { return watch % len(c.versions) }

// watchesOf returns the indexes of a connection's first watch and of the one after its last.
func (c *crowd) watchesOf(connection int) (first, end int) {
	first = connection * c.layout.perConnection
	return first, min(first+c.layout.perConnection, len(c.watches))
}

// connect opens one connection. Behind leaf servers, the benchmark dials it and passes it to the client, which
// then never reconnects it. With a million watches, this process is too slow to read the answer to a ping in time,
// and connections that the client manages would reconnect over and over.
func (c *crowd) connect(ctx context.Context, urls string) (*client.Client, error) {
	if c.layout.leaves == 0 {
		return client.Connect(ctx, urls, client.NATS(drivers.DontRandomize), client.Timeout(scalePatience))
	}
	nc, err := nats.Connect(urls, drivers.DontRandomize, nats.Timeout(scalePatience), nats.ReconnectBufSize(-1))
	if err != nil {
		return nil, err
	}
	return client.New(nc, client.Timeout(scalePatience)), nil
}

// watch connects and creates all watches.
func (c *crowd) watch(ctx context.Context, urls []string) error {
	return procs.InParallel(crowdConnecting, func(worker int) error {
		for i := worker; i < len(c.clients); i += crowdConnecting {
			cl, err := c.connect(ctx, strings.Join(drivers.Rotate(urls, i), ","))
			if err != nil {
				return err
			}
			c.clients[i] = cl
			first, end := c.watchesOf(i)
			err = procs.InParallel(crowdCreators, func(creator int) (err error) {
				for at := first + creator; at < end && err == nil; at += crowdCreators {
					key := c.keyOf(at)
					c.watches[at].version = c.versions[key].Load()
					c.watches[at].Watcher, err = cl.Watch(context.WithoutCancel(ctx), client.Key(c.b.key(key))) // until close
				}
				return errors.Join(err, ctx.Err())
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// write puts n keys in one revision, which it returns.
func (c *crowd) write(ctx context.Context, writer *client.Client, first, n int) (int64, error) {
	txn := writer.Txn()
	for key := first; key < first+n; key++ {
		txn.Then(client.Put(c.b.key(key), c.b.value))
	}
	r, err := txn.Commit(ctx)
	if err != nil {
		return 0, err
	}
	for key := first; key < first+n; key++ {
		c.versions[key].Add(1)
	}
	c.puts.Add(int64(n))
	return r.Revision, nil
}

// writeAll puts every key once.
func (c *crowd) writeAll(ctx context.Context, writer *client.Client) (err error) {
	for key := 0; key < len(c.versions) && err == nil; key += fillBatch {
		_, err = c.write(ctx, writer, key, min(fillBatch, len(c.versions)-key))
	}
	return err
}

// await waits until each watch has delivered the acknowledged writes of its key, and has
// reached a revision.
func (c *crowd) await(ctx context.Context, revision int64) error {
	ctx, cancel := context.WithTimeout(ctx, scalePatience)
	defer cancel()
	noWait, stop := context.WithCancel(ctx)
	stop()
	return procs.InParallel(len(c.clients), func(i int) error {
		for at, end := c.watchesOf(i); at < end; at++ {
			w, wanted := &c.watches[at], c.versions[c.keyOf(at)].Load()
			for {
				if err := c.read(noWait, w); err != nil {
					return err
				}
				if w.version >= wanted && w.Through().Revision >= revision {
					break
				}
				wait.Sleep(ctx, crowdPoll)
				if ctx.Err() != nil {
					return fmt.Errorf("watch %d is at version %d of %d, and through %v: %w", at, w.version, wanted, w.Through(), ctx.Err())
				}
			}
		}
		return nil
	})
}

// read consumes the events that a watch has already received. noWait is a cancelled context, so Next does not
// block.
func (c *crowd) read(noWait context.Context, w *member) error {
	for {
		r, err := w.Next(noWait)
		if err != nil {
			if errors.Is(err, noWait.Err()) {
				return nil
			}
			return err
		}
		for _, e := range r.Events {
			if e.KV.Version <= w.version {
				c.repeated.Add(1)
				continue
			}
			c.skipped.Add(e.KV.Version - w.version - 1)
			w.version = e.KV.Version
		}
	}
}

func (c *crowd) counts() *watched {
	counts := &watched{Puts: c.puts.Load(), Lost: c.skipped.Load(), Repeated: c.repeated.Load()}
	for i, w := range c.watches {
		counts.Lost += c.versions[c.keyOf(i)].Load() - w.version
	}
	return counts
}

// sent returns the number of messages that the watches' connections have published. All of them are requests.
func (c *crowd) sent() (n int64) {
	for _, cl := range c.clients {
		n += int64(cl.Conn().Stats().OutMsgs)
	}
	return n
}

func (c *crowd) close() {
	for _, cl := range c.clients {
		if cl != nil {
			cl.Close()
			cl.Conn().Close()
		}
	}
}
