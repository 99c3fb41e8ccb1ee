package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api/kvjson"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/term"
)

// Short names of the formatters that most commands use.
var text, keyText, size, oneLine = term.Quote, term.QuoteKey, term.Size, term.ErrorLine

// json prints a message as a line of JSON.
func (s *session) json(m proto.Message) error {
	line, err := kvjson.Marshal(m)
	if err != nil {
		return err
	}
	_, err = s.Out.Write(append(line, '\n'))
	return err
}

// print prints a message as JSON, or else lines.
func (s *session) print(m proto.Message, lines ...string) error {
	if s.output == "json" && m != nil {
		return s.json(m)
	}
	for _, l := range lines {
		if _, err := fmt.Fprintln(s.Out, l); err != nil {
			return err
		}
	}
	return nil
}

// logf prints a line on stderr, with control characters escaped: a log is read on a terminal too.
func (s *session) logf(format string, args ...any) {
	fmt.Fprintln(term.Writer{Writer: s.Err}, "kvorum:", oneLine(fmt.Errorf(format, args...)))
}

// table prints rows below a heading. Tabs separate the cells.
func (s *session) table(heading string, rows []string) error {
	return s.print(nil, term.Table(term.Cells(heading, rows), s.width)...)
}

const kvHeading = "KEY\tVALUE\tMOD\tCREATE\tVERSION"

func (s *session) kvRow(kv client.KeyValue) string {
	return fmt.Sprintf("%s\t%s\t%d\t%d\t%d", keyText(kv.Key), s.cell(kv.Value), kv.ModRevision, kv.CreateRevision, kv.Version)
}

// printValue prints a value as it is, and ends the line on the way.
func (s *session) printValue(value []byte) error {
	_, err := s.Out.Write(append(value[:len(value):len(value)], '\n'))
	return err
}

// tableRows is how many rows a table holds to align them; longer ones come in
// parts, so that memory does not grow with the store.
const tableRows = 1000

// printList prints up to limit keys, or all for 0, as a table or an object a
// line.
func (s *session) printList(list iter.Seq2[client.KeyValue, error], limit int64) error {
	var rows []string
	err := each(list, limit, func(kv client.KeyValue) error {
		if s.output == "json" {
			return s.json(kv.Proto())
		}
		if rows = append(rows, s.kvRow(kv)); len(rows) < tableRows {
			return nil
		}
		part := rows
		rows = nil
		return s.table(kvHeading, part)
	})
	if len(rows) > 0 {
		err = errors.Join(err, s.table(kvHeading, rows))
	}
	return err
}

// each calls fn with up to limit elements, or all for 0.
func each[T any](list iter.Seq2[T, error], limit int64, fn func(T) error) error {
	var n int64
	for x, err := range list {
		if err != nil {
			return err
		}
		if err := fn(x); err != nil {
			return err
		}
		if n++; n == limit {
			return nil
		}
	}
	return nil
}

// eventType names what an event did.
func eventType(e client.Event) string {
	switch {
	case e.Expired:
		return "expire"
	case e.Delete:
		return "delete"
	}
	return "put"
}

// printEvent prints an event on a line.
func (s *session) printEvent(e client.Event) error {
	if s.output == "json" {
		return s.json(e.Proto())
	}
	return s.print(nil, eventLine(s, fmt.Sprint(e.Position.Revision), e))
}

// eventLine formats an event after a lead-in.
func eventLine(s *session, lead string, e client.Event) string {
	head := lead + " " + eventType(e) + " " + keyText(e.KV.Key)
	if e.Delete {
		return head
	}
	return s.fit(head, e.KV.Value)
}

// printAll prints messages as JSON, one on each line, or else a table.
func printAll[M proto.Message](s *session, messages []M, heading string, rows []string) error {
	if s.output != "json" {
		return s.table(heading, rows)
	}
	for _, m := range messages {
		if err := s.json(m); err != nil {
			return err
		}
	}
	return nil
}

// cell formats a value for a table or a line. On a terminal, JSON is compacted, and only
// unprintable values are quoted.
func (s *session) cell(value []byte) string {
	if s.width == 0 {
		return text(string(value))
	}
	var line bytes.Buffer
	if bytes.ContainsAny(value, "\n\t") && json.Compact(&line, value) == nil {
		value = line.Bytes()
	}
	shown := string(value)
	if shown == "" || !utf8.Valid(value) || strings.ContainsFunc(shown, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.Quote(shown)
	}
	return shown
}

// fit appends a value to the head of a line. It truncates the value to the terminal's width, but never the head.
func (s *session) fit(head string, value []byte) string {
	line := head + " " + s.cell(value)
	if s.width == 0 {
		return line
	}
	return term.Truncate(line, max(s.width, term.TextWidth(head+" …")))
}
