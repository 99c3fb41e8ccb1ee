// Package changelog formats changes of keys, for kvorum log and for the previews of the commands that write. Keys, authors and
// notes are quoted where they could be mistaken for other output.
package changelog

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// Heading names the cells of Row.
const Heading = "REVISION\tTIME\tAUTHOR\tCHANGE\tKEY\tVALUE\tNOTE"

// absent fills a cell that has no content.
const absent = "-"

// Row is a change as tab-separated cells. cell formats a value.
func Row(e client.Event, cell func([]byte) string) string {
	value := absent
	if !e.Delete && !e.Purged {
		value = cell(e.KV.Value)
	}
	return fmt.Sprintf("%d\t%s\t%s\t%s\t%s\t%s\t%s",
		e.Position.Revision, timeText(e.KV.Time), optional(e.KV.Author), Kind(e), term.QuoteKey(e.KV.Key), value, optional(e.KV.Note))
}

// Title is the line above the changes of a revision, on a terminal.
func Title(e client.Event) string {
	title := fmt.Sprint("revision ", e.Position.Revision)
	if !e.KV.Time.IsZero() {
		title += "  " + timeText(e.KV.Time)
	}
	if e.KV.Author != "" {
		title += "  by " + term.QuoteKey(e.KV.Author)
	}
	if e.KV.Note != "" {
		title += "  " + strconv.Quote(e.KV.Note)
	}
	return title
}

// Patch is a change as a header and a unified diff against e.Prev. width is that of the terminal, on which the lines are
// formatted as in Preview. With 0, they are left as they are, so that patch(1) can apply them.
func Patch(e client.Event, width int) string {
	var b strings.Builder
	key := term.QuoteKey(e.KV.Key)
	fmt.Fprintf(&b, "revision %d: %s %s\n", e.Position.Revision, Kind(e), key)
	for _, f := range [][2]string{{"Time:  ", timeText(e.KV.Time)}, {"Author:", optional(e.KV.Author)}, {"Note:  ", optional(e.KV.Note)}} {
		if f[1] != absent {
			fmt.Fprintln(&b, f[0], f[1])
		}
	}
	if !e.Delete {
		for _, line := range expiryChange(e.Prev, &e.KV) {
			fmt.Fprintln(&b, line)
		}
	}
	if e.Purged {
		return b.String() + "The value was purged.\n"
	}
	var before []byte
	from, to := noFile, noFile
	if e.Prev != nil {
		before, from = e.Prev.Value, fmt.Sprintf("%s\trevision %d", key, e.Prev.ModRevision)
	} else if !e.Created() {
		b.WriteString("The previous value is no longer stored.\n")
	}
	if !e.Delete {
		to = fmt.Sprintf("%s\trevision %d", key, e.Position.Revision)
	}
	switch after := e.KV.Value; {
	case e.Prev != nil && !e.Delete && bytes.Equal(before, after):
		b.WriteString("The value is unchanged.\n")
	case !isText(before) || !isText(after):
		fmt.Fprintf(&b, "Binary value: %d bytes before, %d after.\n", len(before), len(after))
		x, y := valueTexts(before, after, width, 0)
		if e.Prev != nil {
			fmt.Fprintln(&b, "Before:", x)
		}
		if !e.Delete {
			fmt.Fprintln(&b, "After: ", y)
		}
	case len(before)+len(after) > 0:
		fmt.Fprintln(&b, strings.Join(unified(from, to, before, after, style{quote: width > 0, width: width}), "\n"))
	}
	return b.String()
}

// Kind returns put, delete or expire, or purged for a put whose value was purged.
func Kind(e client.Event) string {
	switch {
	case e.Expired:
		return "expire"
	case e.Delete:
		return "delete"
	case e.Purged:
		return "purged"
	}
	return "put"
}

func timeText(t time.Time) string {
	if t.IsZero() {
		return absent
	}
	return t.Local().Format(time.RFC3339)
}

func optional(text string) string {
	switch text {
	case "":
		return absent
	case absent:
		return `"-"`
	}
	return term.Quote(text)
}
