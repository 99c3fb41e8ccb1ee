package keycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// DelCommand returns kvorum del.
func DelCommand() *subcommand.Command {
	fs := subcommand.FlagSet()
	prefix := fs.Bool("prefix", false, "delete all keys that begin with KEY, in one revision")
	parts := fs.Bool("parts", false, "with --prefix: delete any number of keys, up to 10,000 per revision, with pauses for other writes")
	dry := fs.Bool("dry-run", false, "print the keys that would be deleted, and check that the cluster would accept it")
	ifRevision := fs.Int64("if-revision", 0, "delete only if the key's mod revision is `N`")
	prev := fs.Bool("prev", false, "print the deleted keys and values")
	id := fs.String("id", "", "idempotency key: repeating the command with it deletes only once")
	guard := subcommand.NewPrefixGuard("del", fs)
	return &subcommand.Command{
		Name: "del", Alias: "rm", Args: "KEY...", Summary: "delete keys", Least: 1, Most: subcommand.MaxKeys, Flags: fs,
		Example: "kvorum del /db/primary\n" +
			"kvorum del --prefix /cache/",
		Details: "Prints the number of deleted keys. Several KEYs are deleted one at a time. A missing key is reported, and is not an\n" +
			"error unless a similar argument would match, such as --prefix /app/ for /app. Then the exit code is 3, as it is if\n" +
			"--if-revision fails.\n\n" + subcommand.PrefixHelp,
		Run: func(ctx context.Context, s *subcommand.Session, args []string) error {
			opts, err := subcommand.WriteOptions(fs.Changed("if-revision"), *ifRevision, *prev, *id)
			switch {
			case err != nil:
				return err
			case *prefix && fs.Changed("if-revision"):
				return subcommand.Usagef("--if-revision cannot be used with --prefix")
			case len(args) > 1 && (fs.Changed("if-revision") || *id != ""):
				return subcommand.Usagef("--if-revision and --id require a single KEY")
			case *parts && (!*prefix || *prev || *id != ""):
				return subcommand.Usagef("--parts requires --prefix, and cannot be used with --prev or --id")
			case *dry && (fs.Changed("if-revision") || *prev):
				return subcommand.Usagef("--dry-run cannot be used with --if-revision or --prev")
			case guard.Any && !*prefix:
				return subcommand.Usagef("--any-prefix requires --prefix")
			}
			for i := 0; *prefix && i < len(args); i++ {
				if err := guard.Check(s, args, i); err != nil {
					return err
				}
			}
			c, err := s.Connect(ctx)
			if err != nil {
				return err
			}
			d := &deletion{s: s, c: c, prev: *prev, opts: opts}
			var mistaken error
			for _, key := range args {
				what, earlier := subcommand.FlagSelection(key, *prefix), d.total.Deleted
				switch {
				case *dry:
					var res *client.DeleteResult
					if res, err = previewDelete(ctx, s, what, *parts); err == nil {
						d.total.Deleted += res.Deleted
					}
				case *prefix:
					err = d.deletePrefix(ctx, key, *parts)
				default:
					err = d.deleteKey(ctx, key)
				}
				if err != nil && !*dry && (len(args) > 1 || d.total.Deleted > 0) {
					err = fmt.Errorf("%s, after %d keys were deleted: %w", subcommand.KeyText(key), d.total.Deleted, err)
				}
				if err != nil && len(d.total.Prev) > 0 {
					err = errors.Join(err, printDelete(s, &d.total, true))
				}
				if err != nil {
					return err
				}
				if d.total.Deleted == earlier && what.Report(ctx, s, subcommand.KeyMatcher(c)) {
					mistaken = subcommand.ErrNo
				}
				if d.total.Deleted-earlier > longDeleteKeys && d.resumeAt.IsZero() && !*parts {
					s.Logf("all other writes wait while %d keys are deleted in one revision: --parts lets them through", d.total.Deleted-earlier)
				}
			}
			if *dry {
				s.Logf("%d would be deleted", d.total.Deleted)
				return mistaken
			}
			return cmp.Or(printDelete(s, &d.total, *prev), mistaken)
		},
	}
}

// deletion sums up the requests of one del command.
type deletion struct {
	s    *subcommand.Session
	c    *client.Client
	prev bool
	opts []client.WriteOption

	total    client.DeleteResult
	resumeAt time.Time // with --parts, when the next delete may begin; zero before the first
}

// add adds the result of a delete request to the total. With --prev, it reads the previous values if the reply has omitted them.
func (d *deletion) add(ctx context.Context, span client.Span, res *client.DeleteResult) (err error) {
	if d.prev && res.Omitted {
		res.Deleted = max(res.Deleted, 1) // the reply for a single key omits the count too
		res.Prev, err = readPrevious(ctx, d.c, span, res.Revision)
	}
	d.total = client.DeleteResult{Revision: res.Revision, Deleted: d.total.Deleted + res.Deleted, Prev: append(d.total.Prev, res.Prev...)}
	return err
}

func (d *deletion) deleteKey(ctx context.Context, key string) error {
	res, err := d.c.Delete(ctx, key, d.opts...)
	if err != nil {
		return err
	}
	return d.add(ctx, client.Key(key), res)
}

// deletePrefix deletes the keys under a prefix. If they are too many for one revision, it offers parts on a terminal.
func (d *deletion) deletePrefix(ctx context.Context, prefix string, parts bool) error {
	s, span := d.s, client.Prefix(prefix)
	if !parts {
		switch res, err := d.c.DeleteRange(ctx, span, d.opts...); {
		case err == nil:
			return d.add(ctx, span, res)
		case !errors.Is(err, client.ErrTooLarge):
			return err
		case len(d.opts) > 0:
			return fmt.Errorf("%w: use --parts, without --prev and --id, to delete them in several revisions", err)
		case !s.Interactive():
			return fmt.Errorf("%w: use --parts to delete them in several revisions", err)
		case !s.Confirm(ctx, "Too many keys for one revision. Delete them in parts?"):
			return errors.New("nothing was deleted")
		}
	}
	return d.deleteParts(ctx, span)
}

// One step of --parts deletes partKeys keys, or fewer if their size reaches partBytes. Even a full disk has room for the write of
// such a step.
const (
	partKeys  = 10_000
	partBytes = 512 << 10
)

// longDeleteKeys is the number of keys from which a delete in one revision can block other writes for a second.
const longDeleteKeys = 5 * partKeys

// deleteParts deletes the current keys of a span in several revisions. Each step deletes an interval, including any keys that
// were created in it since the listing. After each step, deleteParts pauses for as long as that step took, so that other writes
// can proceed.
func (d *deletion) deleteParts(ctx context.Context, span client.Span) error {
	ctx = client.OneStore(ctx)
	now, err := d.c.Range(ctx, span, client.CountOnly())
	if err != nil {
		return err
	}
	d.total.Revision = now.Revision
	first, last, seen, bytes, deleted := "", "", 0, 0, int64(0)
	step := func() error {
		if !wait.Sleep(ctx, time.Until(d.resumeAt)) {
			return ctx.Err()
		}
		part, began := client.Interval(first, last+"\x00"), time.Now()
		res, err := d.c.DeleteRange(ctx, part)
		if err != nil {
			return err
		}
		d.resumeAt = time.Now().Add(time.Since(began))
		first, seen, bytes, deleted = "", 0, 0, deleted+res.Deleted
		fmt.Fprintf(d.s.Err, "kvorum: %d of %d keys deleted\n", deleted, now.Count)
		return d.add(ctx, part, res)
	}
	keys := d.c.List(ctx, span, client.KeysOnly(), client.AtRevision(now.Revision), client.Limit(partKeys))
	err = subcommand.Each(keys, 0, func(kv client.KeyValue) error {
		if first == "" {
			first = kv.Key
		}
		last = kv.Key
		if seen, bytes = seen+1, bytes+len(kv.Key); seen < partKeys && bytes < partBytes {
			return nil
		}
		return step()
	})
	if errors.Is(err, client.ErrCompacted) && deleted > 0 { // the listing's revision is gone
		return d.deleteParts(ctx, span)
	}
	if err == nil && first != "" {
		err = step()
	}
	return err
}

func printDelete(s *subcommand.Session, res *client.DeleteResult, prev bool) error {
	switch {
	case s.Output == "json":
		m := &kvpb.DeleteRangeResponse{Revision: res.Revision, Deleted: res.Deleted}
		for _, kv := range res.Prev {
			m.PrevKvs = append(m.PrevKvs, kv.Proto())
		}
		return s.JSON(m)
	case prev:
		var rows []string
		for _, kv := range res.Prev {
			rows = append(rows, s.KVRow(kv))
		}
		return s.Table(subcommand.KVHeading, rows)
	}
	_, err := fmt.Fprintln(s.Out, res.Deleted)
	return err
}
