package subcommand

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
	"github.com/kvorum/kvorum/tools/kvorum/internal/changelog"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// Short names of the formatters that most commands use.
var Text, KeyText, Size, OneLine = term.Quote, term.QuoteKey, term.Size, term.ErrorLine

// JSON prints a message as a line of JSON.
func (s *Session) JSON(m proto.Message) error {
	line, err := kvjson.Marshal(m)
	if err != nil {
		return err
	}
	_, err = s.Out.Write(append(line, '\n'))
	return err
}

// Print prints m if the output format is JSON, and otherwise the lines.
func (s *Session) Print(m proto.Message, lines ...string) error {
	if s.Output == "json" && m != nil {
		return s.JSON(m)
	}
	for _, l := range lines {
		if _, err := fmt.Fprintln(s.Out, l); err != nil {
			return err
		}
	}
	return nil
}

// Logf prints a line on stderr, with control characters escaped: a log is read on a terminal too.
func (s *Session) Logf(format string, args ...any) {
	fmt.Fprintln(term.Writer{Writer: s.Err}, "kvorum:", OneLine(fmt.Errorf(format, args...)))
}

// Table prints rows below a heading. Tabs separate the cells.
func (s *Session) Table(heading string, rows []string) error {
	return s.Print(nil, term.Table(term.Cells(heading, rows), s.Width)...)
}

// KVHeading is the heading of a table of KVRow lines.
const KVHeading = "KEY\tVALUE\tMOD\tCREATE\tVERSION"

// KVRow formats a key as a row of a table.
func (s *Session) KVRow(kv client.KeyValue) string {
	if kv.Folder {
		return KeyText(kv.Key) + "\t(folder)\t-\t-\t-"
	}
	return fmt.Sprintf("%s\t%s\t%d\t%d\t%d", KeyText(kv.Key), s.Cell(kv.Value), kv.ModRevision, kv.CreateRevision, kv.Version)
}

// PrintValue prints a value unchanged, followed by a line feed.
func (s *Session) PrintValue(value []byte) error {
	_, err := s.Out.Write(append(value[:len(value):len(value)], '\n'))
	return err
}

// tableRows is how many rows are buffered to align a table. A longer table is printed in parts, so that memory does not grow with
// the store.
const tableRows = 1000

// PrintList prints up to limit keys, or all if limit is 0, as a table or as one JSON object per line.
func (s *Session) PrintList(list iter.Seq2[client.KeyValue, error], limit int64) error {
	var rows []string
	err := Each(list, limit, func(kv client.KeyValue) error {
		if s.Output == "json" {
			return s.JSON(kv.Proto())
		}
		if rows = append(rows, s.KVRow(kv)); len(rows) < tableRows {
			return nil
		}
		part := rows
		rows = nil
		return s.Table(KVHeading, part)
	})
	if len(rows) > 0 {
		err = errors.Join(err, s.Table(KVHeading, rows))
	}
	return err
}

// Each calls fn with up to limit elements, or all for 0.
func Each[T any](list iter.Seq2[T, error], limit int64, fn func(T) error) error {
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

// PrintEvent prints an event on a line.
func (s *Session) PrintEvent(e client.Event) error {
	if s.Output == "json" {
		return s.JSON(e.Proto())
	}
	return s.Print(nil, EventLine(s, fmt.Sprint(e.Position.Revision), e))
}

// EventLine formats an event as one line that begins with lead.
func EventLine(s *Session, lead string, e client.Event) string {
	head := lead + " " + changelog.Kind(e) + " " + KeyText(e.KV.Key)
	if e.Delete || e.Purged {
		return head
	}
	return s.Fit(head, e.KV.Value)
}

// PrintAll prints messages as JSON, one on each line, or else a table.
func PrintAll[M proto.Message](s *Session, messages []M, heading string, rows []string) error {
	if s.Output != "json" {
		return s.Table(heading, rows)
	}
	for _, m := range messages {
		if err := s.JSON(m); err != nil {
			return err
		}
	}
	return nil
}

// Cell formats a value for a table or a line. On a terminal, JSON is compacted, and only
// unprintable values are quoted.
func (s *Session) Cell(value []byte) string {
	if s.Width == 0 {
		return Text(string(value))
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

// Fit appends a value to the head of a line. It truncates the value to the terminal's width, but never the head.
func (s *Session) Fit(head string, value []byte) string {
	line := head + " " + s.Cell(value)
	if s.Width == 0 {
		return line
	}
	return term.Truncate(line, max(s.Width, term.TextWidth(head+" …")))
}
