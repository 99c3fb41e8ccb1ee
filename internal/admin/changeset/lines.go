package changeset

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/aymanbagabas/go-udiff/lcs"
)

// ContextLines is how many equal lines a hunk has before and after a difference.
const ContextLines = 3

// Hunk is a part of two texts that has differences, with the equal lines around them.
type Hunk struct {
	OldStart, NewStart int // the indexes of its first lines
	Runs               []Run
}

// Run is consecutive lines that both texts have, or the lines Old that are replaced by the lines New.
type Run struct {
	Old, New []string
	Equal    bool
}

// SplitLines splits two texts into lines, which keep their line feeds. So a final line feed that only one text has is a
// difference. If neither text has one, as is usual for values, both get one.
func SplitLines(before, after string) (a, b []string) {
	unterminated := !strings.HasSuffix(before, "\n") && !strings.HasSuffix(after, "\n")
	split := func(text string) []string {
		if unterminated && text != "" {
			text += "\n"
		}
		return slices.Collect(strings.Lines(text))
	}
	return split(before), split(after)
}

// Hunks returns the differences between the lines a and b.
func Hunks(a, b []string) (hunks []Hunk) {
	edits := lineEdits(a, b)
	var h Hunk
	addEqual := func(lines []string) {
		if len(lines) > 0 {
			h.Runs = append(h.Runs, Run{Old: lines, New: lines, Equal: true})
		}
	}
	for i, e := range edits {
		if h.Runs == nil {
			n := min(e.Start, ContextLines)
			h.OldStart, h.NewStart = e.Start-n, e.ReplStart-n
			addEqual(a[h.OldStart:e.Start])
		}
		h.Runs = append(h.Runs, Run{Old: a[e.Start:e.End], New: b[e.ReplStart:e.ReplEnd]})
		if i+1 < len(edits) && edits[i+1].Start-e.End <= 2*ContextLines {
			addEqual(a[e.End:edits[i+1].Start])
			continue
		}
		addEqual(a[e.End:min(e.End+ContextLines, len(a))])
		hunks, h = append(hunks, h), Hunk{}
	}
	return hunks
}

// lineEdits returns the replacements that turn a into b, in order.
//
// The library stops searching after 100 differences, and reports all that lies between the first and the last of them as one
// replacement. To keep equal lines out of it, the library gets only the lines that occur in both texts, and gets each of its
// replacements again.
func lineEdits(a, b []string) (edits []lcs.Diff) {
	aLines, aIndexes := sharedLines(a, b)
	bLines, bIndexes := sharedLines(b, a)
	var i, j int // a[:i] and b[:j] are decided
	keep := func(x, y int) {
		if x > i || y > j {
			edits = append(edits, lcs.Diff{Start: i, End: x, ReplStart: j, ReplEnd: y})
		}
		i, j = x+1, y+1
	}
	matchLines(aLines, bLines, 0, 0, func(x, y int) { keep(aIndexes[x], bIndexes[y]) })
	keep(len(a), len(b))
	return edits
}

// sharedLines returns the lines of a that also occur in b, and their indexes in a.
func sharedLines(a, b []string) (lines []string, indexes []int) {
	inB := map[string]bool{}
	for _, line := range b {
		inB[line] = true
	}
	for i, line := range a {
		if inB[line] {
			lines, indexes = append(lines, line), append(indexes, i)
		}
	}
	return lines, indexes
}

// matchLines calls match, in order, with the indexes of the lines that stay. a and b begin at the indexes aStart and bStart.
func matchLines(a, b []string, aStart, bStart int, match func(x, y int)) {
	var i, j int
	matchUpTo := func(end int) {
		for ; i < end; i, j = i+1, j+1 {
			match(aStart+i, bStart+j)
		}
	}
	for _, d := range lcs.DiffLines(a, b) {
		matchUpTo(d.Start)
		if removed, added := d.End-i, d.ReplEnd-j; min(removed, added) > 1 && removed < len(a) {
			matchLines(a[i:d.End], b[j:d.ReplEnd], aStart+i, bStart+j, match)
		}
		i, j = d.End, d.ReplEnd
	}
	matchUpTo(len(a))
}

// CommonEnds returns how many bytes x and y have in common at their beginning, and in the rest at their end. It splits no
// character.
func CommonEnds(x, y string) (begin, end int) {
	shorter := min(len(x), len(y))
	inside := func(s string, i int) bool { return i < len(s) && !utf8.RuneStart(s[i]) }
	for begin < shorter && x[begin] == y[begin] {
		begin++
	}
	for begin > 0 && (inside(x, begin) || inside(y, begin)) {
		begin--
	}
	for end < shorter-begin && x[len(x)-1-end] == y[len(y)-1-end] {
		end++
	}
	for end > 0 && inside(x, len(x)-end) {
		end--
	}
	return begin, end
}
