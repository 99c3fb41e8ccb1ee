package keys

import (
	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/command"
)

// printChanges prints changes as events in JSON, or as the lines of a diff. It is for a user who has asked to see them.
func printChanges(s *command.Session, changes ...changeset.Change) error {
	return printDiff(s, true, changes)
}

// printWritten is like printChanges, for a command that writes. Its lines have values only on a terminal, because any other
// output may be a log, and values may be secrets.
func printWritten(s *command.Session, changes ...changeset.Change) error {
	return printDiff(s, s.Width > 0, changes)
}

func printDiff(s *command.Session, values bool, changes []changeset.Change) error {
	line := func(sign string, kv *client.KeyValue) string {
		if !values {
			return sign + command.KeyText(kv.Key)
		}
		return s.Fit(sign+command.KeyText(kv.Key), kv.Value)
	}
	for _, c := range changes {
		e := &kvpb.Event{Type: kvpb.Event_DELETE, Kv: &kvpb.KeyValue{Key: []byte(c.Key())}}
		var lines []string
		if c.From != nil {
			e.PrevKv, lines = c.From.Proto(), append(lines, line("- ", c.From))
		}
		if c.To != nil {
			e.Type, e.Kv, lines = kvpb.Event_PUT, c.To.Proto(), append(lines, line("+ ", c.To))
		}
		if err := s.Print(e, lines...); err != nil {
			return err
		}
	}
	return nil
}
