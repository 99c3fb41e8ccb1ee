package term

import (
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// columnGap is the space between two columns.
	columnGap = 2
	// minWidth is the narrowest that a column is truncated to on a terminal.
	minWidth = 10
	// maxAligned is the longest cell that widens its column when nothing is truncated:
	// a value of a megabyte must not make every line that long.
	maxAligned = 100
)

// Cells splits a heading and rows at their tabs.
func Cells(heading string, rows []string) [][]string {
	cells := [][]string{strings.Split(heading, "\t")}
	for _, r := range rows {
		cells = append(cells, strings.Split(r, "\t"))
	}
	return cells
}

// Transpose swaps rows and columns.
func Transpose(cells [][]string) [][]string {
	out := make([][]string, len(cells[0]))
	for _, row := range cells {
		for i, c := range row {
			out[i] = append(out[i], c)
		}
	}
	return out
}

// Align formats a table as lines. Unless width is 0, the widest columns are truncated
// to fit.
func Align(cells [][]string, width int) []string { return align(cells, width) }

// Table is like Align, but never truncates the cells that identify a row: the first column, and the column KEY. If a key would
// leave too little room for the other cells, the key is printed on a line of its own. In a table without a column KEY, the first
// column is treated that way.
func Table(cells [][]string, width int) (lines []string) {
	if width == 0 {
		return Align(cells, 0)
	}
	room, key := width, max(slices.Index(cells[0], "KEY"), 0)
	for _, column := range slices.Delete(Transpose(cells), key, key+1) {
		room -= columnGap + min(minWidth, TextWidth(slices.MaxFunc(column, func(a, b string) int { return TextWidth(a) - TextWidth(b) })))
	}
	fitting := slices.Clone(cells)
	for i, row := range cells {
		if TextWidth(row[key]) > max(room, 2*minWidth) {
			fitting[i] = slices.Concat(row[:key], []string{""}, row[key+1:])
		}
	}
	for i, line := range align(fitting, width, 0, key) {
		if fitting[i][key] != cells[i][key] {
			lines = append(lines, cells[i][key])
		}
		lines = append(lines, line)
	}
	return lines
}

// align implements Align. It never narrows the columns whose indexes are in whole.
func align(cells [][]string, width int, whole ...int) []string {
	measure, longest := TextWidth, width
	if width == 0 {
		measure, longest = utf8.RuneCountInString, maxAligned
	}
	widths := make([]int, len(cells[0]))
	for _, row := range cells {
		for i, c := range row {
			if n := measure(c); n <= longest || width > 0 {
				widths[i] = max(widths[i], min(n, longest))
			}
		}
	}
	if width > 0 {
		shrink(widths, width, whole)
	}
	var lines []string
	for _, row := range cells {
		var line strings.Builder
		for i, c := range row {
			if width > 0 {
				c = Truncate(c, widths[i])
			}
			line.WriteString(c)
			if i < len(row)-1 {
				line.WriteString(strings.Repeat(" ", max(widths[i]-measure(c), 0)+columnGap))
			}
		}
		lines = append(lines, line.String())
	}
	return lines
}

// shrink narrows the widest columns until the table fits, or none exceeds minWidth.
func shrink(widths []int, width int, whole []int) {
	for total(widths) > width {
		widest, most := -1, minWidth
		for i, w := range widths {
			if w > most && !slices.Contains(whole, i) {
				widest, most = i, w
			}
		}
		if widest < 0 {
			return
		}
		widths[widest]--
	}
}

func total(widths []int) (n int) {
	for _, w := range widths {
		n += w + columnGap
	}
	return n - columnGap
}
