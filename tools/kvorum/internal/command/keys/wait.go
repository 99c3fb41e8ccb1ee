package keys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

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

func awaitKey(ctx context.Context, s *command.Session, key string, holds func(kv client.KeyValue, exists bool) bool) error {
	c, err := s.Connect(ctx, client.OnWatchSilence(command.SilentAfter, s.LogWatchSilence))
	if err != nil {
		return err
	}
	var outage atomic.Pointer[error]
	view, err := c.View(ctx, client.Key(key), client.OnViewError(func(err error) { outage.Store(&err) }))
	if err != nil {
		return err
	}
	defer view.Close()
	// A timeout from the environment is meant for requests.
	if slices.ContainsFunc(s.Args, func(arg string) bool { return strings.HasPrefix(arg+"=", "--timeout=") }) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.Timeout)
		defer cancel()
	}
	for now := view.Snapshot(); err == nil && !holds(now.Get(key)); {
		now, err = view.Next(ctx, now)
	}
	switch cause := outage.Load(); {
	case err == nil || ctx.Err() == nil:
		return err
	case errors.Is(ctx.Err(), context.Canceled):
		return command.ErrInterrupted
	case cause != nil && *cause != nil:
		return fmt.Errorf("timed out after %v, and cannot follow the key: %w", s.Timeout, *cause)
	}
	s.Logf("timed out after %v of waiting for %s", s.Timeout, command.KeyText(key))
	return command.ErrNo
}
