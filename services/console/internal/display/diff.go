package display

import (
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"github.com/kvorum/kvorum/libs/client"
)

// around is how many equal lines are shown before and after a difference.
const around = 3

// Comparison is two values side by side.
type Comparison struct {
	Rows []Row
	Same bool // byte for byte
	// Formatted says that the values differ only in the formatting of their JSON.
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
}

// Content returns the value of an existing key for Compare. It is never nil, even if it is empty.
func Content(kv client.KeyValue) []byte { return append([]byte{}, kv.Value...) }

// Compare puts two versions of a key's value side by side, as the page of the key shows
// them. nil stands for a key that does not exist.
func Compare(key string, old, new []byte) Comparison {
	if string(old) == string(new) && (old == nil) == (new == nil) {
		return Comparison{Same: true}
	}
	a, b := linesOf(key, old), linesOf(key, new)
	if IsText(old) != IsText(new) && old != nil && new != nil {
		a, b = hexLines(old), hexLines(new)
	}
	rows := fold(pair(a, b, edits(a, b)))
	return Comparison{Rows: rows[:min(len(rows), RowsMax)], Formatted: len(rows) == 0, Cut: len(rows) > RowsMax}
}

func linesOf(key string, value []byte) []string {
	switch {
	case value == nil:
		return nil
	case !IsText(value):
		return hexLines(value)
	}
	return strings.Split(strings.TrimSuffix(Show(key, value).Text, "\n"), "\n")
}

func hexLines(value []byte) []string {
	return strings.Split(strings.TrimSuffix(hex.Dump(value), "\n"), "\n")
}

// pair builds the rows of a comparison. An unchanged line shares a row with its copy, and a replaced line with its replacement.
func pair(a, b []string, kept []int) (rows []Row) {
	j := 0
	for i := 0; i <= len(a); i++ {
		begin := i
		for i < len(a) && kept[i] < 0 {
			i++
		}
		stop := len(b)
		if i < len(a) {
			stop = kept[i]
		}
		for l, r := begin, j; l < i || r < stop; l, r = l+1, r+1 {
			rows = append(rows, replaced(a, b, l, i, r, stop))
		}
		if i < len(a) {
			rows = append(rows, Row{Left: Line{Number: i + 1, Begin: a[i]}, Right: Line{Number: stop + 1, Begin: b[stop]}})
		}
		j = stop + 1
	}
	return rows
}

// replaced returns a row with line l of a and line r of b. A side is empty if its index has reached lEnd or rEnd.
func replaced(a, b []string, l, lEnd, r, rEnd int) Row {
	switch {
	case l >= lEnd:
		return Row{Changed: true, Right: Line{Number: r + 1, Mid: b[r]}}
	case r >= rEnd:
		return Row{Changed: true, Left: Line{Number: l + 1, Mid: a[l]}}
	}
	x, y := a[l], b[r]
	begin, end := 0, 0
	for begin < min(len(x), len(y)) && x[begin] == y[begin] {
		begin++
	}
	for (begin > 0 && begin < len(x) && !utf8.RuneStart(x[begin])) || (begin > 0 && begin < len(y) && !utf8.RuneStart(y[begin])) {
		begin--
	}
	for end < min(len(x), len(y))-begin && x[len(x)-1-end] == y[len(y)-1-end] {
		end++
	}
	for end > 0 && !utf8.RuneStart(x[len(x)-end]) {
		end--
	}
	part := func(s string, number int) Line {
		return Line{number, s[:begin], s[begin : len(s)-end], s[len(s)-end:]}
	}
	return Row{Changed: x != y, Left: part(x, l+1), Right: part(y, r+1)}
}

// fold leaves out equal lines that are far from any difference.
func fold(rows []Row) (short []Row) {
	near := make([]bool, len(rows))
	for i, r := range rows {
		if r.Changed {
			for j := max(0, i-around); j <= min(len(rows)-1, i+around); j++ {
				near[j] = true
			}
		}
	}
	for i := 0; i < len(rows); i++ {
		begin := i
		for i < len(rows) && !near[i] {
			i++
		}
		switch skipped := i - begin; {
		case skipped == len(rows): // there is no difference
		case skipped == 1:
			short = append(short, rows[begin])
		case skipped > 1:
			short = append(short, Row{Skipped: skipped})
		}
		if i < len(rows) {
			short = append(short, rows[i])
		}
	}
	return short
}
