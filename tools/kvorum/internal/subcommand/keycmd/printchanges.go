package keycmd

import (
	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/changelog"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// printChanges prints changes as events in JSON, or as the lines of a diff. It is for a user who has asked to see them.
func printChanges(s *subcommand.Session, changes ...changeset.Change) error {
	return printEach(s, changes, func(c changeset.Change) []string { return changelog.Preview(c, s.Width) })
}

// printWritten is like printChanges, for a command that writes. Its lines have values only on a terminal, because any other
// output may be a log, and values may be secrets. A created or deleted key takes one line, however long its value is.
func printWritten(s *subcommand.Session, changes ...changeset.Change) error {
	line := func(sign string, kv *client.KeyValue) []string {
		switch {
		case kv == nil:
			return nil
		case s.Width == 0:
			return []string{sign + subcommand.KeyText(kv.Key)}
		}
		return []string{s.Fit(sign+subcommand.KeyText(kv.Key), kv.Value)}
	}
	return printEach(s, changes, func(c changeset.Change) []string {
		if s.Width > 0 && c.From != nil && c.To != nil {
			return changelog.Preview(c, s.Width)
		}
		return append(line("- ", c.From), line("+ ", c.To)...)
	})
}

func printEach(s *subcommand.Session, changes []changeset.Change, lines func(changeset.Change) []string) (err error) {
	for _, c := range changes {
		if s.Output == "json" {
			err = s.JSON(eventOf(c))
		} else {
			err = s.Print(nil, lines(c)...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func eventOf(c changeset.Change) *kvpb.Event {
	e := &kvpb.Event{Type: kvpb.Event_DELETE, Kv: &kvpb.KeyValue{Key: []byte(c.Key())}}
	if c.From != nil {
		e.PrevKv = c.From.Proto()
	}
	if c.To != nil {
		e.Type, e.Kv = kvpb.Event_PUT, c.To.Proto()
	}
	return e
}
