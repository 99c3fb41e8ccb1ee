package dev

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/kvorum/kvorum/internal/system/process"
)

// run prepares the data directory, checks everything that can be checked before a process starts, and runs the cluster.
func run(ctx context.Context, opts options, stdout, stderr io.Writer) error {
	nodeProgram, err := process.FindProgram("kvorum-node")
	if err != nil {
		return err
	}
	watchProgram, err := process.FindProgram("kvorum-watch")
	if err != nil {
		return err
	}
	var gatewayProgram string
	if opts.etcdPort != 0 {
		if gatewayProgram, err = process.FindProgram("kvorum-etcd"); err != nil {
			return err
		}
	}
	var consoleProgram string
	if opts.consolePort != 0 {
		consoleProgram, err = process.FindProgram("kvorum-console")
		if err != nil && opts.consoleGiven {
			return err
		}
		if err != nil { // the cluster works without a console
			opts.consolePort = 0
		}
	}
	l, unlock, err := openLayout(opts)
	if errors.Is(err, errInUse) && opts.nodes != 0 {
		return ask(ctx, opts, stdout, stderr)
	}
	if err != nil {
		return err
	}
	defer unlock()
	if opts.restore != "" {
		if err := l.restore(ctx, nodeProgram, opts.restore, opts.identities, stdout, stderr); err != nil {
			return err
		}
	}
	c := newCluster(stdout, stderr)
	serving := func() []*child {
		return slices.Concat(l.nodeChildren(nodeProgram, opts.logLevel), l.fanoutChildren(watchProgram, opts.logLevel),
			l.gatewayChildren(gatewayProgram, opts.logLevel))
	}
	c.add(serving()...)
	c.add(l.consoleChildren(consoleProgram, opts.logLevel)...)
	c.strays = func() []stray {
		return slices.DeleteFunc(l.strays(processes()), func(s stray) bool { return c.started(s.pid) })
	}
	ready := func(stderr io.Writer) func(context.Context) error {
		return func(ctx context.Context) error {
			if err := waitReady(ctx, l, stderr); err != nil {
				return err
			}
			if err := l.settle(ctx, stderr); err != nil {
				return err
			}
			if err := l.enableUsers(ctx, stderr); err != nil {
				return err
			}
			return l.checkPassword(ctx)
		}
	}
	c.look = func() {
		l.answer(ctx, stdout, stderr, func(n int, stderr io.Writer) error {
			if err := l.change(opts, n); err != nil {
				return err
			}
			c.renew(serving()) // this also restarts a fan-out that has exited, because the function ready waits for a fan-out
			return c.begin(ctx, ready(stderr))
		})
	}
	return c.run(ctx, l.announce, ready(stderr))
}
