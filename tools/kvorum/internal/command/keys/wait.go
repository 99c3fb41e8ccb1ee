package keys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
)

// WaitCommand returns kvorum wait.
func WaitCommand() *command.Command {
	fs := command.FlagSet()
	gone := fs.Bool("gone", false, "wait until KEY does not exist")
	return &command.Command{
		Name: "wait", Args: "KEY [VALUE]", Summary: "wait until a key exists, has a value, or is gone", Least: 1, Most: 2, Flags: fs,
		Example: "kvorum wait /db/primary\n" +
			"kvorum wait --timeout 5m /deploy/state done\n" +
			"kvorum wait --gone /maintenance",
		Details: "Prints nothing, and returns at once if the condition holds already. It waits through outages, without limit unless\n" +
			"--timeout is on the command line; then the exit code is 3. A value that is replaced at once can be missed.",
		Run: func(ctx context.Context, s *command.Session, args []string) error {
			switch {
			case args[0] == "":
				return command.Usagef("KEY is empty")
			case *gone && len(args) > 1:
				return command.Usagef("--gone takes no VALUE")
			}
			return awaitKey(ctx, s, args[0], func(kv client.KeyValue, exists bool) bool {
				return exists != *gone && (len(args) == 1 || string(kv.Value) == args[1])
			})
		},
	}
}

// rereadAfter is how often a wait reads its key without an event. So it needs no watch fan-out, and notices outages.
const rereadAfter = 2 * time.Second

// awaitKey decides by linearizable reads, the last of which follows the timeout. Events only say when to read.
func awaitKey(ctx context.Context, s *command.Session, key string, holds func(kv client.KeyValue, exists bool) bool) error {
	limit, waiting := s.Timeout, ctx
	// A timeout from the environment is meant for requests.
	if slices.ContainsFunc(s.Args, func(arg string) bool { return strings.HasPrefix(arg+"=", "--timeout=") }) {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
		s.Timeout = min(limit, client.DefaultTimeout)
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
			return command.ErrInterrupted
		case answered && last:
			s.Logf("timed out after %v of waiting for %s", limit, command.KeyText(key))
			return command.ErrNo
		case answered && warned:
			s.Logf("the cluster answers again")
		case answered:
		case !api.KindOf(err).Retryable(), w.c == nil && !errors.Is(err, context.DeadlineExceeded): // such as an unknown CA
			return err
		case waiting.Err() != nil:
			return fmt.Errorf("timed out after %v, and cannot read the key: %w", limit, err)
		case !warned:
			s.Logf("still waiting: %v", err)
		}
		warned = !answered
	}
}

// keyWaiter connects and follows its key as soon as the cluster allows.
type keyWaiter struct {
	s    *command.Session
	key  string
	c    *client.Client
	view *client.View
	seen *client.Snapshot // of view, before the last read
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
		w.closeView() // the next read reports the cause, if that lasts
	}
	<-ctx.Done()
}

func (w *keyWaiter) closeView() {
	if w.view != nil {
		w.view.Close()
		w.view = nil
	}
}
