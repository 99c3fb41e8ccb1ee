package keycmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// WaitCommand returns kvorum wait.
func WaitCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	gone := fs.Bool("gone", false, "wait until KEY does not exist")
	return &subcommand.Command{
		Name: "wait", Args: "KEY [VALUE]", Summary: "wait until a key exists, has a value, or is gone", Least: 1, Most: 2, Flags: fs,
		Example: "kvorum wait /db/primary\n" +
			"kvorum wait --timeout 5m /deploy/state done\n" +
			"kvorum wait --gone /maintenance",
		Details: "Prints nothing, and returns at once if the condition holds already. It waits through outages, without limit unless\n" +
			"--timeout is on the command line; then the exit code is 3. A value that is replaced at once can be missed.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			switch {
			case args[0] == "":
				return subcommand.Usagef("KEY is empty")
			case *gone && len(args) > 1:
				return subcommand.Usagef("--gone takes no VALUE")
			}
			return awaitKey(ctx, s, args[0], func(kv client.KeyValue, exists bool) bool {
				return exists != *gone && (len(args) == 1 || string(kv.Value) == args[1])
			})
		},
	}
}

// rereadAfter is how often kvorum wait reads its key even without an event. These reads let the command work without a watch
// fan-out, and notice outages.
const rereadAfter = 2 * time.Second

// awaitKey waits until the function holds returns true for the key. holds gets only the results of linearizable reads; watch
// events merely trigger the next read. After the timeout, awaitKey reads the key one last time.
func awaitKey(ctx context.Context, s *subcommand.Session, key string, holds func(kv client.KeyValue, exists bool) bool) error {
	waiting := ctx
	limit, limited := s.WaitLimit()
	if limited {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	w := &keyWaiter{s: s, key: key}
	defer w.closeView()
	for warned := false; ; w.pause(waiting) {
		last := waiting.Err() != nil
		kv, err := w.read(ctx)
		answered := err == nil || errors.Is(err, client.ErrNotFound)
		switch {
		case answered && holds(kv, err == nil):
			return nil
		case ctx.Err() != nil:
			return subcommand.ErrInterrupted
		case answered && last:
			s.Logf("timed out after %v of waiting for %s", limit, subcommand.KeyText(key))
			return subcommand.ErrNo
		case answered && warned:
			s.Logf("the cluster answers again")
		case answered:
		case !api.KindOf(err).Retryable(), w.c == nil && !errors.Is(err, context.DeadlineExceeded): // a permanent error, such as an unknown CA
			return err
		case waiting.Err() != nil:
			return fmt.Errorf("timed out after %v, and cannot read the key: %w", limit, err)
		case !warned:
			s.Logf("still waiting: %v", err)
		}
		warned = !answered
	}
}

// keyWaiter reads and watches one key. It connects and opens its view on first use, and retries at the next read if that fails.
type keyWaiter struct {
	s    *subcommand.Session
	key  string
	c    *client.Client
	view *client.View
	seen *client.Snapshot // the view's snapshot just before the last read
}

func (w *keyWaiter) read(ctx context.Context) (kv client.KeyValue, err error) {
	if w.c == nil {
		if w.c, err = w.s.Connect(ctx); err != nil {
			return kv, err
		}
	}
	if w.view == nil {
		if w.view, err = w.c.View(ctx, client.Key(w.key)); err != nil {
			return kv, err
		}
	}
	w.seen = w.view.Snapshot()
	return w.c.Get(ctx, w.key)
}

// pause returns when the key may have changed since the last read.
func (w *keyWaiter) pause(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rereadAfter)
	defer cancel()
	if w.view != nil {
		if _, err := w.view.Next(ctx, w.seen); err == nil || ctx.Err() != nil {
			return
		}
		w.closeView() // if the error persists, the next read reports it
	}
	<-ctx.Done()
}

func (w *keyWaiter) closeView() {
	if w.view != nil {
		w.view.Close()
		w.view = nil
	}
}
