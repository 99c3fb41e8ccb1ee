//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// The client libraries repeat a request that gets no reply, which hides its loss. The clients of this
// file send each request once, while no process, link or disk has a fault.

const (
	burstClients  = 300
	burstPutBytes = 500_000
	// burstStoredEvery says which of the puts change their key, because the checkers keep every event.
	burstStoredEvery = 100
	neighbourPause   = 20 * time.Millisecond
)

// askOnce fails unless a node replies to a request. A refusal is a reply; "no responders" is none.
func (f *fault) askOnce(nc *nats.Conn, m *nats.Msg) error {
	ctx, cancel := context.WithTimeout(f.ctx, healPatience)
	defer cancel()
	server := nc.ConnectedAddr()
	if _, err := nc.RequestMsgWithContext(ctx, m); err != nil {
		return f.unlessInterrupted(fmt.Errorf("the healthy node at %s never answered %s: %w", server, m.Subject, err))
	}
	return nil
}

// requireReplies runs a function, and fails if a small read or write at any node gets no reply meanwhile.
func (f *fault) requireReplies(during func() error) error {
	ctx, stop := context.WithCancel(f.ctx)
	defer stop()
	tasks := []func() error{func() error {
		defer stop()
		return during()
	}}
	for _, n := range f.c.present() {
		nc, err := nats.Connect(n.url(), append([]nats.Option{nats.NoReconnect(), nats.Timeout(healPatience)}, f.c.login...)...)
		if err != nil {
			return fmt.Errorf("%s accepts no client: %w", n.Name(), err)
		}
		defer nc.Close()
		for _, operation := range []string{api.SubjectGet, api.SubjectPut} {
			tasks = append(tasks, func() (err error) {
				for err == nil && wait.Sleep(ctx, neighbourPause) {
					err = f.askOnce(nc, &nats.Msg{Subject: operation + "noisy.neighbour"})
				}
				return err
			})
		}
	}
	return errors.Join(concurrently(tasks)...)
}

// burst sends one large put on each of many connections at the same moment. The run fails unless all get a reply.
func (n *noisy) burst(context.Context, *nats.Conn) error {
	put := noisyPut(make([]byte, burstPutBytes), burstStoredEvery)
	var puts []func() error
	for i := range burstClients {
		nc, err := n.awaitConnection()
		if err != nil {
			if n.ctx.Err() == nil {
				n.c.fail("connection %d of a burst: %v", i+1, err)
			}
			return err
		}
		puts = append(puts, func() error { return n.askOnce(nc, put(i)) })
	}
	if errs := concurrently(puts); len(errs) > 0 {
		n.c.fail("%d of %d puts of a burst got no reply: %v", len(errs), burstClients, errs[0])
	}
	return nil
}
