package console

import (
	"encoding/hex"
	"strings"
	"unicode/utf8"

	"github.com/kvorum/kvorum/libs/client"
)

// around is how many equal lines are shown before and after a difference.
const around = 3

// comparison is two values side by side.
type comparison struct {
	Rows []row
	Same bool // byte for byte
	// Formatted: they are equal apart from the form of their JSON.
	Formatted bool
	Cut       bool // there are more rows
}

// row has the lines of both sides that belong together. A side without a line has number 0.
type row struct {
	Left, Right line
	Changed     bool
	Skipped     int // equal lines that are not shown; the row has nothing else
}

// line is a line of a value. What differs from the other side is in Mid.
type line struct {
	Number          int
	Begin, Mid, End string
}

// content is a value to compare: of a key that exists, it is never nil.
func content(kv client.KeyValue) []byte { return append([]byte{}, kv.Value...) }

// compare puts two versions of a key's value side by side, as the page of the key shows
// them. nil stands for a key that does not exist.
func compare(key string, old, new []byte) comparison {
	if string(old) == string(new) && (old == nil) == (new == nil) {
		return comparison{Same: true}
	}
	a, b := linesOf(key, old), linesOf(key, new)
	if isText(old) != isText(new) && old != nil && new != nil {
		a, b = hexLines(old), hexLines(new)
	}
	rows := fold(pair(a, b, edits(a, b)))
	return comparison{Rows: rows[:min(len(rows), rowsMax)], Formatted: len(rows) == 0, Cut: len(rows) > rowsMax}
}

func linesOf(key string, value []byte) []string {
	switch {
	case value == nil:
		return nil
	case !isText(value):
		return hexLines(value)
	}
	return strings.Split(strings.TrimSuffix(show(key, value).Text, "\n"), "\n")
}

func hexLines(value []byte) []string {
	return strings.Split(strings.TrimSuffix(hex.Dump(value), "\n"), "\n")
}

// pair makes rows: lines that stay face each other, and so do those that were replaced.
func pair(a, b []string, kept []int) (rows []row) {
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
			rows = append(rows, row{Left: line{Number: i + 1, Begin: a[i]}, Right: line{Number: stop + 1, Begin: b[stop]}})
		}
		j = stop + 1
	}
	return rows
}

// replaced is a row with line l of a and line r of b, as far as they are before their ends.
func replaced(a, b []string, l, lEnd, r, rEnd int) row {
	switch {
	case l >= lEnd:
		return row{Changed: true, Right: line{Number: r + 1, Mid: b[r]}}
	case r >= rEnd:
		return row{Changed: true, Left: line{Number: l + 1, Mid: a[l]}}
	}
	x, y := a[l], b[r]
	begin, end := 0, 0
	for begin < min(len(x), len(y)) && x[begin] == y[begin] {
		begin++
	}
	for begin > 0 && begin < len(x) && !utf8.RuneStart(x[begin]) || begin > 0 && begin < len(y) && !utf8.RuneStart(y[begin]) {
		begin--
	}
	for end < min(len(x), len(y))-begin && x[len(x)-1-end] == y[len(y)-1-end] {
		end++
	}
	for end > 0 && !utf8.RuneStart(x[len(x)-end]) {
		end--
	}
	part := func(s string, number int) line {
		return line{number, s[:begin], s[begin : len(s)-end], s[len(s)-end:]}
	}
	return row{Changed: x != y, Left: part(x, l+1), Right: part(y, r+1)}
}

// fold leaves out equal lines that are far from any difference.
func fold(rows []row) (short []row) {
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
			short = append(short, row{Skipped: skipped})
		}
		if i < len(rows) {
			short = append(short, rows[i])
		}
	}
	return short
}
