package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/kvorum/kvorum/tools/kvorum/internal/shell"
)

// cluster runs the children. One goroutine, that of run, owns it.
type cluster struct {
	stdout, stderr io.Writer
	grace          time.Duration
	children       []*child
	exits          chan *child
	strays         func() []stray // what the user has started again
	look           func()         // called every lookEvery once the cluster is ready
}

// lookEvery is how often a dev looks for what another one asks or answers, and at its children's logs.
const lookEvery = 200 * time.Millisecond

func newCluster(stdout, stderr io.Writer) *cluster {
	return &cluster{stdout: stdout, stderr: stderr, grace: stopGrace, strays: func() []stray { return nil }, look: func() {}}
}

func (c *cluster) add(children ...*child) { c.children = append(c.children, children...) }

// run starts all children, waits for ready, announces the cluster and stays
// until ctx ends (nil) or no storage node is left (an error). A child that ends
// before ready is an error, too: the cluster was never whole. It returns after
// every child has ended.
func (c *cluster) run(ctx context.Context, announcement func() string, ready func(context.Context) error) error {
	c.exits = make(chan *child)
	defer c.stop()
	if err := c.begin(ctx, ready); err != nil || ctx.Err() != nil {
		return err
	}
	fmt.Fprint(c.stdout, announcement())
	fmt.Fprintln(c.stdout, "ready")
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	for c.nodesLeft() {
		select {
		case <-ctx.Done():
			return nil
		case <-look.C:
			c.relayLogs()
			c.look()
		case ch := <-c.exits:
			c.relayLogs()
			c.ended(ch)
			fmt.Fprintf(c.stderr, "kvorum dev: %s exited (%s), the other processes keep running; restart it with:\n  %s\n", ch.name, ch.outcome(), shell.Join(ch.argv...))
		}
	}
	return errors.New("all nodes have exited")
}

// relayLogs passes the children's new warnings and errors on to stderr, because a container has no shell to read their files with.
func (c *cluster) relayLogs() {
	for _, ch := range c.children {
		if ch.running() {
			ch.log.Copy(c.stderr, slog.LevelWarn)
		}
	}
}

// begin starts the children that have not been started, and waits for ready.
func (c *cluster) begin(ctx context.Context, ready func(context.Context) error) error {
	for _, ch := range c.children {
		if ch.process.Pid() != 0 {
			continue
		}
		if err := ch.start(c.exits); err != nil {
			return fmt.Errorf("starting %s: %w", ch.name, err)
		}
	}
	return c.awaitReady(ctx, ready)
}

// renew replaces the children by those that there are to be. Whoever runs goes on.
func (c *cluster) renew(children []*child) {
	strays := c.strays()
	for _, next := range children {
		i := slices.IndexFunc(c.children, func(ch *child) bool { return ch.name == next.name })
		switch {
		case i < 0:
			c.add(next)
		case c.children[i].running() || named(strays, next.name):
			c.children[i].leaving = next.leaving
		default:
			c.children[i] = next
		}
	}
}

// awaitReady returns nil when the cluster is ready or ctx has ended. Nobody who is to stay
// may end before.
func (c *cluster) awaitReady(ctx context.Context, ready func(context.Context) error) error {
	readyCtx, cancel := context.WithCancel(ctx)
	result := make(chan error, 1)
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		result <- ready(readyCtx)
	}()
	defer func() {
		cancel()
		<-finished
	}()
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	for {
		select {
		case <-look.C:
			c.relayLogs()
		case <-ctx.Done():
			return nil
		case err := <-result:
			if ctx.Err() != nil {
				return nil
			}
			return err
		case ch := <-c.exits:
			c.ended(ch)
			if !ch.leaving {
				return fmt.Errorf("%s exited before the cluster was ready (%s); its log ends with:\n%s", ch.name, ch.outcome(), ch.lastWords())
			}
		}
	}
}
