package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kvorum/kvorum/tools/bench/internal/drivers"
	"github.com/kvorum/kvorum/tools/bench/internal/markdown"
)

// print writes the tables for a terminal.
func (r *report) print(w io.Writer) {
	fmt.Fprintf(w, "%s\n", strings.Join(r.head(), "\n"))
	show := func(title string, grid [][]string) {
		fmt.Fprintf(w, "\n%s\n", title)
		t := tabwriter.NewWriter(w, 2, 0, 2, ' ', 0)
		for _, line := range grid {
			fmt.Fprintln(t, strings.Join(line, "\t"))
		}
		t.Flush()
	}
	for _, t := range tables() {
		if grid := t.grid(r); grid != nil {
			show(t.title, grid)
		}
	}
	for _, line := range r.troubles() {
		fmt.Fprintln(w, line)
	}
	if grid := measuredGoals(r); len(grid) > 1 {
		show("Goals", grid)
	}
}

func (r *report) head() []string {
	return append([]string{
		"Machine: " + r.Machine,
		fmt.Sprintf("Date: %s UTC, %d runs in %v", r.Date.UTC().Format("2006-01-02 15:04"), r.repeats(), r.Took.Round(time.Second)),
		"Command: `" + r.Command + "`",
		"Versions: " + strings.Join(r.Versions, ", "),
	}, r.Others...)
}

// repeats is how many results the row with most of them has.
func (r *report) repeats() (n int) {
	for _, systems := range r.Results {
		for _, list := range systems {
			n = max(n, len(list))
		}
	}
	return n
}

// troubles are what failed and the errors of rows that did not.
func (r *report) troubles() (lines []string) {
	for _, f := range r.Failed {
		lines = append(lines, "FAILED "+f)
	}
	for _, row := range r.Rows {
		for _, system := range withBaselines(drivers.Names) {
			texts := map[string]int64{}
			for _, res := range r.Results[row][system] {
				for text, n := range res.ErrorTexts {
					texts[text] += n
				}
			}
			for _, text := range slices.Sorted(maps.Keys(texts)) {
				lines = append(lines, fmt.Sprintf("%s %s: %d errors in all repeats: %s", system, row, texts[text], text))
			}
		}
	}
	return lines
}

// saveMarkdown writes the report into a page. The goals go into
// goalsPath instead, unless that is empty.
func (r *report) saveMarkdown(path, goalsPath string) error {
	results := tables()
	var goals []table
	if len(measuredGoals(r)) > 1 {
		goals = append(goals, table{title: "Goals", grid: measuredGoals})
	}
	if goalsPath == "" {
		return r.savePage(path, slices.Concat(goals, results))
	}
	return errors.Join(r.savePage(path, results), r.savePage(goalsPath, goals))
}

// savePage writes tables into a page, which it begins if there is none. The
// pictures are those beside the page.
func (r *report) savePage(path string, tables []table) error {
	var w bytes.Buffer
	for _, line := range r.head() {
		fmt.Fprintf(&w, "- %s\n", line)
	}
	show := func(title, picture string, grid [][]string) {
		fmt.Fprintf(&w, "\n## %s\n\n", title)
		if _, err := os.Stat(filepath.Join(filepath.Dir(path), picture)); picture != "" && err == nil {
			fmt.Fprintf(&w, "![%s: the figures of this table as charts](%s)\n\n", title, picture)
		}
		writeTable(&w, grid)
	}
	for _, t := range tables {
		if grid := t.grid(r); grid != nil {
			show(t.title, t.picture, grid)
		}
	}
	if r.Failed != nil { // the tables count the errors of the other rows
		fmt.Fprintf(&w, "\n## Failed rows\n\n```\n%s\n```\n", strings.Join(r.Failed, "\n"))
	}
	return markdown.Replace(path, "Performance", w.String())
}
