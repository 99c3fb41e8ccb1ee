package svc

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// StopSignals returns the signals that ask a process to stop: SIGINT, SIGTERM and SIGHUP, which a closing terminal sends. SIGHUP
// is left out if the process was started with it ignored, as under nohup.
func StopSignals() []os.Signal {
	list := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		list = append(list, syscall.SIGHUP)
	}
	return list
}

// UntilSignal returns a context that ends when one of StopSignals arrives. It calls notify before it ends the context. A second
// SIGINT or SIGTERM ends the process with ExitFailure. A second SIGHUP does not, since a shell and the kernel each send one when
// a terminal closes. SIGPIPE does not end the process either, because the reader of the log may go away.
//
// stop restores the default handling of the stop signals. The context then ends only with its parent.
func UntilSignal(parent context.Context, name string, notify func(os.Signal)) (ctx context.Context, stop func()) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // writes to a broken pipe then fail, and the process continues
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, StopSignals()...)
	ctx, cancel := context.WithCancel(parent)
	go func() {
		first, ok := <-signals
		if !ok {
			return
		}
		notify(first)
		cancel()
		for s := range signals {
			if s != syscall.SIGHUP {
				say(stderr(), name, s.String()+" again: exiting without a clean shutdown")
				os.Exit(ExitFailure)
			}
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		close(signals)
	}
}
