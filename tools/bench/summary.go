package main

import (
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/chart"
	"github.com/kvorum/kvorum/tools/bench/internal/markdown"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// section is a chart and a table of the summary, docs/benchmarks/README.md. "make bench-NAME" measures and writes it.
type section struct {
	name string
	// rows are measured unless --rows names others.
	rows []usualRows
	// timed is set if the rows run for --time.
	timed bool
	build func(f *figures) (bars chart.Bars, grid [][]string)
}

// sectionNamed returns nil if there is no such section.
func sectionNamed(name string) *section {
	i := slices.IndexFunc(sections, func(s section) bool { return s.name == name })
	if i < 0 {
		return nil
	}
	return &sections[i]
}

func sectionNames() string {
	names := make([]string, len(sections))
	for i, s := range sections {
		names[i] = s.name
	}
	return strings.Join(names, ", ")
}

// figures reads a section's figures from a report, and records which results it has used or missed.
type figures struct {
	report  *report
	used    []result
	missing []string
}

func (f *figures) of(row, system string, quantity func(result) float64) stats.Figure {
	list := f.report.Results[row][system]
	if len(list) == 0 {
		f.missing = append(f.missing, row+" on "+system)
		return stats.Figure{}
	}
	f.used = append(f.used, list...)
	return figureIn(list, quantity)
}

// saveSection replaces a section of the page at path, and its chart beside the page. A run that lacks one of the
// section's figures changes neither, so a section is always complete.
func (r *report) saveSection(path string, s *section) error {
	f := &figures{report: r}
	bars, grid := s.build(f)
	if f.missing != nil {
		fmt.Fprintf(os.Stderr, "%s is unchanged, because %s was not measured\n", path, f.missing[0])
		return nil
	}
	picture := "summary-" + s.name + ".svg"
	var text strings.Builder
	fmt.Fprintf(&text, "![%s. The table below has the figures.](%s)\n\n", bars.Title, picture)
	writeTable(&text, grid)
	fmt.Fprintf(&text, "\n%s\n", f.caption(s.timed))
	if err := markdown.ReplaceSection(path, s.name, text.String()); err != nil {
		return err
	}
	return bars.Save(filepath.Join(filepath.Dir(path), picture))
}

// caption says how, where and with which versions the figures were measured.
func (f *figures) caption(timed bool) string {
	r := f.report
	runs := fmt.Sprintf("Medians of %d runs", r.repeats())
	if r.repeats() == 1 {
		runs = "One run"
	}
	failures := ""
	if timed {
		elapsed := time.Duration(figureIn(f.used, seconds).Median * float64(time.Second))
		runs += fmt.Sprintf(" of %g s", elapsed.Round(100*time.Millisecond).Seconds())
		var failed int64
		for _, res := range f.used {
			failed = max(failed, res.Errors)
		}
		if failed > 0 {
			failures = fmt.Sprintf(" In the worst run of either system, %d requests failed.", failed)
		}
	}
	versions := slices.DeleteFunc(slices.Clone(r.Versions), func(v string) bool { return strings.HasPrefix(v, "baseline ") })
	return fmt.Sprintf("%s on %s. Machine: %s. Versions: %s.%s", runs, r.Date.UTC().Format(time.DateOnly), r.Machine, markdown.Versions(versions), failures)
}

// writeTable writes a Markdown table whose first line is the head.
func writeTable(w io.Writer, grid [][]string) {
	for i, line := range grid {
		fmt.Fprintf(w, "| %s |\n", strings.Join(line, " | "))
		if i == 0 {
			fmt.Fprintf(w, "|%s\n", strings.Repeat("---|", len(line)))
		}
	}
}

// rounded formats a number with three significant digits, and with commas between thousands.
func rounded(v float64) string {
	if v < 999.5 {
		return stats.Short(v)
	}
	unit := math.Pow(10, math.Floor(math.Log10(v))-2)
	digits := strconv.FormatFloat(math.Round(v/unit)*unit, 'f', 0, 64)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// withRange formats a median with the lowest and the highest value of the runs.
func withRange(f stats.Figure) string {
	if f.Low == f.High {
		return rounded(f.Median)
	}
	return fmt.Sprintf("%s (%s–%s)", rounded(f.Median), rounded(f.Low), rounded(f.High))
}
