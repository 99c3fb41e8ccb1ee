package cli

import (
	"context"

	"github.com/kvorum/kvorum/internal/programs/changeset"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/suggest"
)

func diffCommand() *command {
	fs := flagSet()
	key := fs.String("key", "", "compare only `KEY`, or all keys below it if it ends with /")
	ephemeral := newEphemeralFilter(fs)
	return &command{
		name: "diff", args: "FROM [TO]", summary: "compare two revisions or times", least: 1, most: 2, flags: fs, readsAll: true,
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
			differs := false
			err = each(changeset.Diff(ctx, c, span, revisions[0], revisions[1], ephemeral.skip), 0, func(c changeset.Change) error {
				differs = true
				return s.printChanges(c)
			})
			if err == nil && !differs && *key != "" {
				selectionOf(*key, false).reportIfEmpty(ctx, s, suggest.Versions(c))
			}
			return err
		},
	}
}

// printChanges prints changes as events in JSON, or as the lines of a diff.
func (s *session) printChanges(changes ...changeset.Change) error {
	for _, c := range changes {
		e := &kvpb.Event{Type: kvpb.Event_DELETE, Kv: &kvpb.KeyValue{Key: []byte(c.Key())}}
		var lines []string
		if c.From != nil {
			e.PrevKv, lines = c.From.Proto(), append(lines, s.fit("- "+keyText(c.Key()), c.From.Value))
		}
		if c.To != nil {
			e.Type, e.Kv, lines = kvpb.Event_PUT, c.To.Proto(), append(lines, s.fit("+ "+keyText(c.Key()), c.To.Value))
		}
		if err := s.print(e, lines...); err != nil {
			return err
		}
	}
	return nil
}
