package cli

import (
	"context"
	"errors"
	"iter"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

func watchCommand() *command {
	fs := flagSet()
	prefix := fs.Bool("prefix", false, "select all keys that begin with KEY")
	from := fs.Int64("from", 0, "start at revision `N`, inclusive; 0: now")
	limit := fs.Int64("limit", 0, "stop after `N` changes")
	initial := fs.Bool("initial", false, "begin with the current value of each key")
	return &command{
		name: "watch", args: "[KEY] [-- COMMAND...]", summary: "stream changes of a key or prefix", most: 1 << 20, flags: fs, readsAll: true,
		example: "kvorum watch /db/\n" +
			"kvorum watch --from 120 /db/primary\n" +
			"kvorum watch --initial /jobs/ -- ./handle",
		details: "Prints one line per change: revision, type (put, delete or expire), key and value. A KEY that ends with / is a\n" +
			"prefix; without KEY, all keys are watched. The watch resumes after reconnects and failovers without missing a\n" +
			"change, and runs until interrupted.\n\n" +
			"With COMMAND, it runs that for each change instead, one at a time, with the value on stdin and the variables KVORUM_EVENT,\n" +
			"KVORUM_KEY and KVORUM_REVISION.",
		run: func(ctx context.Context, s *session, args []string) error {
			var command []string
			if len(args) > 1 || *initial { // "watch -- KEY" names a key, which may begin with a dash
				args, command = s.splitCommand(args)
			}
			switch {
			case len(args) > 1:
				return usagef("%s: usage: kvorum watch [KEY] [-- COMMAND...]", given(len(args)))
			case *from < 0 || *limit < 0:
				return usagef("--from and --limit must not be negative")
			case *initial && *from != 0:
				return usagef("--initial and --from are mutually exclusive")
			}
			handle, err := eventHandler(ctx, s, command)
			if err != nil {
				return err
			}
			c, err := s.connect(ctx, client.OnWatchSilence(silentAfter, s.logWatchSilence))
			if err != nil {
				return err
			}
			ctx = client.OneStore(ctx)
			span, current := spanOf(args, *prefix), &client.Snapshot{}
			if *initial {
				if current, err = c.Snapshot(ctx, span); err != nil {
					return err
				}
				*from = current.Revision() + 1
			}
			w, err := c.Watch(ctx, span, client.From(*from), client.InParts())
			switch {
			case err != nil && ctx.Err() != nil:
				return errInterrupted // before it was in place
			case err != nil:
				return err
			}
			defer w.Close()
			if len(args) == 1 && (*from == 0 || *initial) && current.Len() == 0 {
				if what := selectionOf(args[0], *prefix); what.isEmpty(ctx, localKeys(c)) {
					s.logf("%s yet%s", what.noMatch(), what.hint(ctx, localKeys(c)))
				}
			}
			err = each(events(current, w), *limit, handle)
			if errors.Is(err, context.Canceled) {
				return nil // interrupted, as it is meant to be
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
