package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/suggest"
)

func delCommand() *command {
	fs := flagSet()
	prefix := fs.Bool("prefix", false, "delete all keys that begin with KEY, in one revision")
	parts := fs.Bool("parts", false, "with --prefix: delete any number of keys, up to 10,000 per revision")
	dry := fs.Bool("dry-run", false, "print the keys that would be deleted, and check that the cluster would accept it")
	ifRevision := fs.Int64("if-revision", 0, "delete only if the key's mod revision is `N`")
	prev := fs.Bool("prev", false, "print the deleted keys and values")
	id := fs.String("id", "", "idempotency key: repeating the command with it deletes only once")
	return &command{
		name: "del", alias: "rm", args: "KEY...", summary: "delete keys", least: 1, most: maxKeys, flags: fs,
		example: "kvorum del /db/primary\n" +
			"kvorum del --prefix /cache/",
		details: "Prints the number of deleted keys. Several KEYs are deleted one at a time. A missing key is reported, and is not an\n" +
			"error unless a similar argument would match, such as --prefix /app/ for /app. Then the exit code is 3, as it is if\n" +
			"--if-revision fails. On a terminal, deleting the prefix / or every key requires confirmation.",
		run: func(ctx context.Context, s *session, args []string) error {
			opts, err := writeOptions(fs.Changed("if-revision"), *ifRevision, *prev, *id)
			switch {
			case err != nil:
				return err
			case *prefix && fs.Changed("if-revision"):
				return usagef("--if-revision cannot be used with --prefix")
			case len(args) > 1 && (fs.Changed("if-revision") || *id != ""):
				return usagef("--if-revision and --id require a single KEY")
			case *parts && (!*prefix || *prev || *id != ""):
				return usagef("--parts requires --prefix, and cannot be used with --prev or --id")
			case *dry && (fs.Changed("if-revision") || *prev):
				return usagef("--dry-run cannot be used with --if-revision or --prev")
			}
			c, err := s.connect(ctx)
			if err != nil {
				return err
			}
			all := &client.DeleteResult{}
			var mistaken error
			for _, key := range args {
				var res *client.DeleteResult
				what, span := flagSelection(key, *prefix), client.Key(key)
				switch {
				case *dry:
					res, err = previewDelete(ctx, s, what, *parts)
				case *prefix:
					span = client.Prefix(key)
					res, err = s.deletePrefix(ctx, c, key, *parts, opts)
				default:
					res, err = c.Delete(ctx, key, opts...)
				}
				if err == nil && *prev && res.Omitted {
					res.Prev, err = readPrevious(ctx, c, span, res.Revision)
					res.Deleted = int64(len(res.Prev))
				}
				if err == nil && res.Deleted == 0 && what.report(ctx, s, suggest.Keys(c)) {
					mistaken = errNo
				}
				if err != nil && len(args) > 1 && !*dry {
					err = fmt.Errorf("%s, after %d keys were deleted: %w", keyText(key), all.Deleted, err)
				}
				if err != nil {
					return err
				}
				all.Revision, all.Deleted, all.Prev = res.Revision, all.Deleted+res.Deleted, append(all.Prev, res.Prev...)
			}
			if *dry {
				s.logf("%d would be deleted", all.Deleted)
				return mistaken
			}
			return cmp.Or(s.printDelete(all, *prev), mistaken)
		},
	}
}

// deletePrefix deletes a prefix. It asks on a terminal before it deletes / or everything,
// and says afterwards how to read what is gone.
func (s *session) deletePrefix(ctx context.Context, c *client.Client, prefix string, parts bool, opts []client.WriteOption) (*client.DeleteResult, error) {
	span := client.Prefix(prefix)
	if s.interactive() {
		if question, err := deleteQuestion(ctx, c, prefix); err != nil {
			return nil, err
		} else if question != "" && !s.confirm(ctx, "%s", question) {
			return nil, errors.New("nothing was deleted")
		}
	}
	var res *client.DeleteResult
	var err error
	if !parts {
		res, err = c.DeleteRange(ctx, span, opts...)
		if errors.Is(err, client.ErrTooLarge) {
			if !s.interactive() {
				return nil, fmt.Errorf("%w: use --parts to delete them in several revisions", err)
			}
			if parts = s.confirm(ctx, "Too many keys for one revision. Delete them in parts?"); !parts {
				return nil, errors.New("nothing was deleted")
			}
		}
	}
	if parts {
		res, err = s.deleteParts(ctx, c, span)
	}
	if err != nil || res.Deleted == 0 {
		return res, err
	}
	if left, err := c.Range(ctx, client.All(), client.CountOnly(), client.AtRevision(res.Revision)); prefix == "" || err == nil && left.Count == 0 {
		fmt.Fprintf(s.Err, "kvorum: everything in the store was deleted; until it is compacted, %s still reads it\n", commandLine(s, "list", "--revision", fmt.Sprint(res.Revision-1)))
	}
	return res, nil
}

// deleteQuestion returns what to ask before a prefix is deleted; "" for nothing. A user need not
// be allowed to read the prefix, or any other key.
func deleteQuestion(ctx context.Context, c *client.Client, prefix string) (string, error) {
	root := prefix == "" || prefix == "/"
	in, err := c.Range(ctx, client.Prefix(prefix), client.CountOnly())
	switch denied := errors.Is(err, client.ErrPermissionDenied); {
	case denied && root:
		return fmt.Sprintf("Delete all keys that begin with %q?", prefix), nil
	case denied:
		return "", nil
	case err != nil || in.Count == 0:
		return "", err
	}
	switch every, err := c.Range(ctx, client.All(), client.CountOnly(), client.AtRevision(in.Revision)); {
	case err != nil && !errors.Is(err, client.ErrPermissionDenied):
		return "", err
	case err == nil && in.Count == every.Count:
		return fmt.Sprintf("Delete everything in the store, %d keys?", in.Count), nil
	case root:
		return fmt.Sprintf("Delete everything below /, %d keys?", in.Count), nil
	}
	return "", nil
}

// One step of --parts deletes partKeys keys, or fewer of partBytes. Even a full disk has room for that.
const (
	partKeys  = 10_000
	partBytes = 512 << 10
)

// deleteParts deletes the keys that a span has now, in steps that let others through.
func (s *session) deleteParts(ctx context.Context, c *client.Client, span client.Span) (*client.DeleteResult, error) {
	ctx = client.OneStore(ctx)
	now, err := c.Range(ctx, span, client.CountOnly())
	if err != nil {
		return nil, err
	}
	all := &client.DeleteResult{Revision: now.Revision}
	first, last, seen, bytes := "", "", 0, 0
	step := func() error {
		res, err := c.DeleteRange(ctx, client.Interval(first, last+"\x00"))
		if err != nil {
			return fmt.Errorf("after %d keys were deleted: %w", all.Deleted, err)
		}
		all.Revision, all.Deleted = res.Revision, all.Deleted+res.Deleted
		first, seen, bytes = "", 0, 0
		fmt.Fprintf(s.Err, "kvorum: %d of %d keys deleted\n", all.Deleted, now.Count)
		return nil
	}
	keys := c.List(ctx, span, client.KeysOnly(), client.AtRevision(now.Revision), client.Limit(partKeys))
	err = each(keys, 0, func(kv client.KeyValue) error {
		if first == "" {
			first = kv.Key
		}
		last = kv.Key
		if seen, bytes = seen+1, bytes+len(kv.Key); seen < partKeys && bytes < partBytes {
			return nil
		}
		return step()
	})
	if err == nil && first != "" {
		err = step()
	}
	return all, err
}

func (s *session) printDelete(res *client.DeleteResult, prev bool) error {
	switch {
	case s.output == "json":
		m := &kvpb.DeleteRangeResponse{Revision: res.Revision, Deleted: res.Deleted}
		for _, kv := range res.Prev {
			m.PrevKvs = append(m.PrevKvs, kv.Proto())
		}
		return s.json(m)
	case prev:
		var rows []string
		for _, kv := range res.Prev {
			rows = append(rows, s.kvRow(kv))
		}
		return s.table(kvHeading, rows)
	}
	_, err := fmt.Fprintln(s.Out, res.Deleted)
	return err
}
