package admincmd

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// wideLayout is the minimum width for two tables side by side.
const wideLayout = 120

// Lines renders the report for a terminal size; 0 means unlimited.
func (p *topReport) Lines(width, height int) []term.Line {
	if height == 0 {
		height = math.MaxInt
	}
	if p.Members == nil {
		return fitted(p.problems(width, height), width, height)
	}
	lines := []term.Line{{Text: fmt.Sprintf("%s  %d members, leader %s, revision %d", p.Time.Format(time.TimeOnly),
		len(p.Members), cmp.Or(p.Leader, "none"), p.Revision)}}
	lines = append(append(lines, p.problems(width, height)...), term.Line{})
	lines = append(lines, topTable(p.memberCells(width), width)...)
	lines = append(lines, term.Line{})
	left := max(height-len(lines), 0)
	if width >= wideLayout {
		requests := topTable(p.operationCells(), 0)
		return fitted(append(lines, beside(requests, func(room int) []term.Line { return topTable(p.changeCells(), room) }, width)...), width, height)
	}
	requests, changes := topTable(p.operationCells(), width), topTable(p.changeCells(), width)
	if len(requests)+1+len(changes) > left { // each table gets half of the lines, or those that the other does not need
		requests = requests[:min(len(requests), max(left/2, left-1-len(changes)))]
	}
	return fitted(append(append(append(lines, requests...), term.Line{}), changes...), width, height)
}

// problems renders the problems in at most a third of the height.
func (p *topReport) problems(width, height int) (lines []term.Line) {
	for _, text := range p.Problems {
		for _, part := range wrapped(text, width) {
			lines = append(lines, term.Line{Text: part, Style: term.Reverse})
		}
	}
	if most := max(height/3, 1); len(lines) > most {
		lines = append(lines[:most-1], term.Line{Text: "more problems: see kvorum status", Style: term.Reverse})
	}
	if lines == nil && p.Members != nil {
		lines = []term.Line{{Text: "cluster is healthy", Style: term.Bold}}
	}
	return lines
}

// wrapped breaks text at spaces.
func wrapped(text string, width int) (lines []string) {
	for word := range strings.FieldsSeq(text) {
		last := len(lines) - 1
		if last >= 0 && (width == 0 || term.TextWidth(lines[last])+1+term.TextWidth(word) <= width) {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}

func (p *topReport) memberCells(width int) [][]string {
	rows := [][]string{{"MEMBER", "ROLE", "READY", "LAG", "REQUESTS/S", "STATE", "FREE", "ALARMS"}}
	wide := width == 0 || width >= wideLayout
	if wide {
		rows[0] = append(rows[0], "LOG", "LOCK WAITS", "SLOW CLIENTS", "VERSION")
	}
	for _, m := range p.Members {
		row := []string{m.Name, m.Role, "no", fmt.Sprint(m.Lag), "-", term.Size(m.State), term.Size(m.Free), cmp.Or(m.Alarms, "-")}
		if m.Ready {
			row[2] = "yes"
		}
		if m.Requests != nil {
			row[4] = perSecond(*m.Requests)
		}
		if wide {
			row = append(row, term.Size(m.Log), fmt.Sprint(m.LocksWaiting), fmt.Sprint(m.SlowClients), m.Version)
		}
		if m.Role == roleUnreachable {
			for i := range row[2:] {
				row[2+i] = "-"
			}
		}
		rows = append(rows, row)
	}
	return rows
}

func (p *topReport) operationCells() [][]string {
	rows := [][]string{{"REQUESTS/S", "MEAN", "ERRORS/S", "OPERATION"}}
	for _, o := range p.Operations {
		mean := "-"
		if o.Mean > 0 {
			mean = fmt.Sprintf("%.2f ms", o.Mean*1000)
		}
		rows = append(rows, []string{perSecond(o.Requests), mean, perSecond(o.Errors), o.Name})
	}
	return rows
}

func (p *topReport) changeCells() [][]string {
	if p.NoChanges != "" && len(p.Changes) == 0 {
		return [][]string{{"CHANGES/S"}, {p.NoChanges}}
	}
	rows := [][]string{{"CHANGES/S", "SHARE", "KEY OR PREFIX"}}
	for _, c := range p.Changes {
		name := "other keys"
		if c.Prefix != "" {
			name = term.QuoteKey(c.Prefix)
		}
		rows = append(rows, []string{perSecond(c.Rate), fmt.Sprintf("%.0f%%", c.Share*100), name})
	}
	return rows
}

func perSecond(rate float64) string {
	if rate == 0 || rate >= 10 {
		return fmt.Sprintf("%.0f", rate)
	}
	return fmt.Sprintf("%.1f", rate)
}

// topTable renders a table with a bold heading.
func topTable(cells [][]string, width int) (lines []term.Line) {
	for _, text := range term.Align(cells, width) {
		lines = append(lines, term.Line{Text: text})
	}
	lines[0].Style = term.Bold
	return lines
}

// beside places the lines that draw renders to the right of left.
func beside(left []term.Line, draw func(room int) []term.Line, width int) []term.Line {
	const gap = 4
	widest := 0
	for _, l := range left {
		widest = max(widest, term.TextWidth(l.Text))
	}
	for i, r := range draw(width - widest - gap) {
		if i == len(left) {
			left = append(left, term.Line{})
		}
		left[i].Text += strings.Repeat(" ", widest-term.TextWidth(left[i].Text)+gap) + r.Text
	}
	return left
}

func fitted(lines []term.Line, width, height int) []term.Line {
	lines = lines[:min(len(lines), height)]
	for i := range lines {
		if width > 0 {
			lines[i].Text = term.Truncate(lines[i].Text, width)
		}
	}
	return lines
}
