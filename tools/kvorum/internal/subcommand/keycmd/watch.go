package keycmd

import (
	"context"
	"errors"
	"iter"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// WatchCommand returns kvorum watch.
func WatchCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	prefix := fs.Bool("prefix", false, "select all keys that begin with KEY")
	from := fs.Int64("from", 0, "start at revision `N`, inclusive; 0: now")
	limit := fs.Int64("limit", 0, "stop after `N` changes")
	initial := fs.Bool("initial", false, "begin with the current value of each key")
	return &subcommand.Command{
		Name: "watch", Args: "[KEY] [-- COMMAND...]", Summary: "stream changes of a key or prefix", Most: 1 << 20, Flags: fs, ReadsAll: true,
		Example: "kvorum watch /db/\n" +
			"kvorum watch --from 120 /db/primary\n" +
			"kvorum watch --initial /jobs/ -- ./handle",
		Details: "Prints one line per change: revision, type (put, delete or expire), key and value. A KEY that ends with / is a\n" +
			"prefix; without KEY, all keys are watched. The watch resumes after reconnects and failovers without missing a\n" +
			"change, and runs until it is interrupted or the reader of its pipe exits.\n\n" +
			"With COMMAND, it runs that for each change instead, one at a time, with the value on stdin and the variables KVORUM_EVENT,\n" +
			"KVORUM_KEY and KVORUM_REVISION. If COMMAND fails, the watch exits with 1, and says how to resume at that revision.",
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			var program []string
			if len(args) > 1 || *initial { // "watch -- KEY" names a key, which may begin with a dash
				args, program = s.SplitCommand(args)
			}
			switch {
			case len(args) > 1:
				return subcommand.Usagef("%s: usage: kvorum watch [KEY] [-- COMMAND...]", subcommand.Given(len(args)))
			case *from < 0 || *limit < 0:
				return subcommand.Usagef("--from and --limit must not be negative")
			case *initial && *from != 0:
				return subcommand.Usagef("--initial and --from are mutually exclusive")
			}
			handle, err := eventHandler(ctx, s, program)
			if err != nil {
				return err
			}
			ctx = client.OneStore(ctx)
			if len(program) == 0 {
				var cancel context.CancelFunc
				ctx, cancel = subcommand.WhileRead(ctx, s.Out)
				defer cancel()
			}
			span, current := subcommand.SpanOf(args, *prefix), &client.Snapshot{}
			var w *client.Watcher
			err = s.Await(ctx, func(c *client.Client) (err error) {
				if *initial {
					if current, err = c.Snapshot(ctx, span); err != nil {
						return err
					}
					*from = current.Revision() + 1
				}
				w, err = c.Watch(ctx, span, client.From(*from), client.InParts())
				return err
			}, client.OnWatchSilence(subcommand.SilentAfter, s.LogWatchSilence))
			switch {
			case err != nil && ctx.Err() != nil:
				return subcommand.ErrInterrupted // interrupted before the watch was established
			case err != nil:
				return err
			}
			defer w.Close()
			if len(args) == 1 && (*from == 0 || *initial) && current.Len() == 0 {
				if what := subcommand.SelectionOf(args[0], *prefix); what.IsEmpty(ctx, subcommand.LocalKeys(s.Client)) {
					s.Logf("%s yet%s", what.NoMatch(), what.Hint(ctx, subcommand.LocalKeys(s.Client)))
				}
			}
			err = subcommand.Each(events(current, w), *limit, handle)
			if failure, ok := errors.AsType[*commandFailure](err); ok {
				return failure.withResumeHint(*initial, *from)
			}
			if errors.Is(err, context.Canceled) {
				return nil // an interruption is the normal end
			}
			return err
		},
	}
}

// events iterates over the keys of a snapshot, as puts, and then over the changes of a watch.
func events(initial *client.Snapshot, w *client.Watcher) iter.Seq2[client.Event, error] {
	return func(yield func(client.Event, error) bool) {
		for kv := range initial.List("") {
			if !yield(client.Event{KV: kv, Position: api.Position{Revision: kv.ModRevision}}, nil) {
				return
			}
		}
		for r, err := range w.Revisions() {
			if err != nil {
				yield(client.Event{}, err)
				return
			}
			for _, e := range r.Events {
				if !yield(e, nil) {
					return
				}
			}
		}
	}
}
