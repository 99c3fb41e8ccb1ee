package kvorumtest

import (
	"context"
	"net"
	"time"

	"github.com/kvorum/kvorum/libs/client"
)

const (
	// timeout ends a wait that would never finish, also on an overloaded machine.
	timeout = 2 * time.Minute
	// attemptTimeout bounds one attempt of a wait, and pollEvery is the pause after it.
	attemptTimeout = 5 * time.Second
	pollEvery      = 10 * time.Millisecond
)

// service is a goroutine that runs until it is stopped. The zero value is stopped.
type service struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error // valid once done is closed
}

func (s *service) start(run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel, s.done = cancel, make(chan struct{})
	go func() {
		defer close(s.done)
		s.err = run(ctx)
	}()
}

// running reports whether the service was started and not stopped. It may have failed since.
func (s *service) running() bool { return s.done != nil }

// failed reports whether the service has ended without being stopped.
func (s *service) failed() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// stop stops the service, and returns its error. Further calls return nil.
func (s *service) stop() error {
	if !s.running() {
		return nil
	}
	s.cancel()
	<-s.done
	s.done = nil
	return s.err
}

// await repeats attempt until it succeeds. It gives up early if a service has failed.
func (c *Cluster) await(what string, attempt func(context.Context) error) {
	c.t.Helper()
	for deadline := time.Now().Add(timeout); ; time.Sleep(pollEvery) {
		ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
		err := attempt(ctx)
		cancel()
		if err == nil {
			return
		}
		giveUp := time.Now().After(deadline) || c.fanout.failed()
		for _, m := range c.nodes {
			giveUp = giveUp || m.failed()
		}
		if giveUp {
			c.t.Fatalf("kvorumtest: waiting for %s: %v", what, err) // stopAll reports the service's error
		}
	}
}

// awaitAt is await with a new connection to one node for each attempt.
func (c *Cluster) awaitAt(i int, what string, attempt func(context.Context, *client.Client) error) {
	c.t.Helper()
	c.await(what, func(ctx context.Context) error {
		if err := listening(ctx, c.nodes[i].cfg.EtcdListen); err != nil { // the etcd listener is the last that a node opens
			return err
		}
		cl, err := client.Connect(ctx, c.NodeURL(i), client.GivenServersOnly(), c.login())
		if err != nil {
			return err
		}
		defer cl.Close()
		return attempt(ctx, cl)
	})
}

func listening(ctx context.Context, address string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}
