package display

import (
	"encoding/hex"
	"strings"

	"github.com/kvorum/kvorum/internal/admin/changeset"
	"github.com/kvorum/kvorum/libs/client"
)

// Comparison is two values side by side.
type Comparison struct {
	Rows []Row
	Same bool // byte for byte
	// Formatted says that the values differ only in the formatting of their JSON. The rows then have the lines as they are stored.
	Formatted bool
	Cut       bool // there are more rows
}

// Row has the corresponding lines of both sides. A side without a line has the number 0.
type Row struct {
	Left, Right Line
	Changed     bool
	Skipped     int // equal lines that are not shown; the row has nothing else
}

// Line is a line of a value. Mid is the part that differs from the other side, between Begin and End.
type Line struct {
	Number          int
	Begin, Mid, End string
	Unterminated    bool // the line lacks the final line break that the other value has
}

// Content returns the value of an existing key for Compare. It is never nil, even if it is empty.
func Content(kv client.KeyValue) []byte { return append([]byte{}, kv.Value...) }

// Compare puts two versions of a key's value side by side, as the page of the key shows
// them. nil stands for a key that does not exist.
func Compare(key string, before, after []byte) Comparison {
	if string(before) == string(after) && (before == nil) == (after == nil) {
		return Comparison{Same: true}
	}
	var c Comparison
	var x, y string
	if IsText(before) && IsText(after) {
		x, y = shownText(key, before), shownText(key, after)
		if c.Formatted = x == y && x != ""; c.Formatted {
			x, y = string(before), string(after)
		}
	} else {
		x, y = hex.Dump(before), hex.Dump(after)
	}
	a, b := changeset.SplitLines(x, y)
	switch { // a key that is created or deleted with an empty value gets a row too
	case len(a)+len(b) > 0:
	case before == nil:
		b = []string{"\n"}
	default:
		a = []string{"\n"}
	}
	rows := rowsOf(changeset.Hunks(a, b), len(a))
	c.Rows, c.Cut = rows[:min(len(rows), RowsMax)], len(rows) > RowsMax
	return c
}

// shownText returns a value as Show formats it, with the final line break that formatting JSON would drop.
func shownText(key string, value []byte) string {
	shown := Show(key, value)
	if shown.Form == FormJSON && strings.HasSuffix(string(value), "\n") {
		return shown.Text + "\n"
	}
	return shown.Text
}

// rowsOf builds the rows of a comparison. An unchanged line shares a row with its copy, and a replaced line with its replacement.
func rowsOf(hunks []changeset.Hunk, oldLines int) (rows []Row) {
	var left, right int // the lines that are done
	skipTo := func(line int) {
		if line > left {
			rows = append(rows, Row{Skipped: line - left})
		}
	}
	for _, h := range hunks {
		skipTo(h.OldStart)
		left, right = h.OldStart, h.NewStart
		for _, run := range h.Runs {
			for i := range max(len(run.Old), len(run.New)) {
				rows = append(rows, rowOf(lineOf(run.Old, i, left), lineOf(run.New, i, right)))
			}
			left, right = left+len(run.Old), right+len(run.New)
		}
	}
	skipTo(oldLines)
	return rows
}

// lineOf returns lines[i], wholly marked as different, or no line if there is none. before is the number of lines before lines.
func lineOf(lines []string, i, before int) Line {
	if i >= len(lines) {
		return Line{}
	}
	text, terminated := strings.CutSuffix(lines[i], "\n")
	return Line{Number: before + i + 1, Mid: text, Unterminated: !terminated}
}

// rowOf puts two lines of lineOf in a row, and leaves only the part marked in which they differ.
func rowOf(left, right Line) Row {
	changed := left.Number == 0 || right.Number == 0 || left.Mid != right.Mid || left.Unterminated != right.Unterminated
	begin, end := changeset.CommonEnds(left.Mid, right.Mid)
	for _, l := range []*Line{&left, &right} {
		l.Begin, l.Mid, l.End = l.Mid[:begin], l.Mid[begin:len(l.Mid)-end], l.Mid[len(l.Mid)-end:]
	}
	return Row{Left: left, Right: right, Changed: changed}
}
