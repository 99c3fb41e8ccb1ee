package cli

import (
	"bytes"
	"context"
	"fmt"
	"iter"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

func diffCommand() *command {
	fs := flagSet()
	key := fs.String("key", "", "compare only `KEY`, or all keys below it if it ends with /")
	ephemeral := newEphemeralFilter(fs)
	return &command{
		name: "diff", args: "FROM [TO]", summary: "compare two revisions or times", least: 1, most: 2, flags: fs,
		example: "kvorum diff 120 135\n" +
			"kvorum diff --key /db/ 120",
		details: "Prints each key that differs: - with its value at the first revision, + with its value at the second, which\n" +
			"defaults to the current one. With -o json, prints the changes from the first to the second. Compacted\n" +
			"revisions can be compared only where kvorum retain keeps the versions: name the prefix with --key.\n" +
			"Keys that have a lease or TTL at either revision are skipped.\n\n" + timeHelp,
		run: func(ctx context.Context, s *session, args []string) error {
			revisions := make([]client.Moment, 2)
			for i, a := range args {
				var err error
				if revisions[i], err = s.momentOf([]string{"FROM", "TO"}[i], a); err != nil {
					return err
				}
			}
			span := client.All()
			if *key != "" {
				span = spanOf([]string{*key}, false)
			}
			c, err := s.connect(ctx)
			if err != nil {
				return err
			}
			defer ephemeral.report(s)
			return each(differences(ctx, c, span, revisions[0], revisions[1], ephemeral), 0, s.printDifference)
		},
	}
}

// difference is a key that differs between two revisions. One of the two is nil if the key
// did not exist then.
type difference struct{ from, to *client.KeyValue }

func (d difference) key() string {
	if d.from != nil {
		return d.from.Key
	}
	return d.to.Key
}

// differences goes through a span as of two moments side by side.
func differences(ctx context.Context, c *client.Client, span client.Span, from, to client.Moment, ephemeral *ephemeralFilter) iter.Seq2[difference, error] {
	return func(yield func(difference, error) bool) {
		old, stop := iter.Pull2(c.ListAt(ctx, span, from))
		defer stop()
		now, stop := iter.Pull2(c.ListAt(ctx, span, to))
		defer stop()
		a, err := pull(old)
		b, failed := pull(now)
		for err == nil && failed == nil && (a != nil || b != nil) {
			d := difference{a, b}
			if a != nil && b != nil && a.Key != b.Key {
				if a.Key < b.Key {
					d.to = nil
				} else {
					d.from = nil
				}
			}
			if !d.same() && !ephemeral.skip(d.from, d.to) && !yield(d, nil) {
				return
			}
			if d.from != nil {
				a, err = pull(old)
			}
			if d.to != nil {
				b, failed = pull(now)
			}
		}
		if err == nil {
			err = failed
		}
		if err != nil {
			yield(difference{}, err)
		}
	}
}

// pull returns the next key, nil at the end.
func pull(next func() (client.KeyValue, error, bool)) (*client.KeyValue, error) {
	kv, err, ok := next()
	if err != nil || !ok {
		return nil, err
	}
	return &kv, nil
}

func (d difference) same() bool {
	return d.from != nil && d.to != nil && bytes.Equal(d.from.Value, d.to.Value) && d.from.Lease == d.to.Lease && d.from.TTL == d.to.TTL
}

func (s *session) printDifference(d difference) error {
	if s.output == "json" {
		e := &kvpb.Event{Type: kvpb.Event_DELETE, Kv: &kvpb.KeyValue{Key: []byte(d.key())}}
		if d.from != nil {
			e.PrevKv = d.from.Proto()
		}
		if d.to != nil {
			e.Type, e.Kv = kvpb.Event_PUT, d.to.Proto()
		}
		return s.json(e)
	}
	for _, side := range []struct {
		sign string
		kv   *client.KeyValue
	}{{"-", d.from}, {"+", d.to}} {
		if side.kv == nil {
			continue
		}
		line := fmt.Sprintf("%s %s %s", side.sign, keyText(side.kv.Key), s.cell(side.kv.Value))
		if _, err := fmt.Fprintln(s.Out, s.fit(line)); err != nil {
			return err
		}
	}
	return nil
}
