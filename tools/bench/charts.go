package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/tools/bench/internal/chart"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// panel is one quantity of a curve, such as puts per second. It becomes one chart, and one table column for each
// system.
type panel struct {
	head string
	part string // the suffix of the row that holds the quantity, such as "/get"
	of   func(result) float64
	log  bool // whether the y axis is logarithmic
}

var (
	putRate = panel{head: "puts/s", of: result.perSecond}
	getRate = panel{head: "gets/s", part: "/get", of: result.perSecond}
)

func (p panel) logarithmic() panel {
	p.log = true
	return p
}

// drawnSystem is a system and its name in a legend.
type drawnSystem struct{ system, name string }

// drawn lists the systems in the charts of the curves.
var drawn = []drawnSystem{{"kvorum", "Kvorum"}, {"etcd", "etcd"}}

// measured returns the values of the curve's parameter for which the report has results, in ascending order.
func (c curve) measured(r *report) (values []int) {
	for row := range r.Results {
		if v, ok := strings.CutPrefix(row, "curve-"+c.name+"/"); ok {
			if n, err := strconv.Atoi(v); err == nil { // not a part
				values = append(values, n)
			}
		}
	}
	slices.Sort(values)
	return values
}

// figure returns a system's result for one panel at one value of the parameter. ok is false if it was not
// measured.
func (c curve) figure(r *report, p panel, system string, value int) (f stats.Figure, ok bool) {
	list := r.Results[fmt.Sprintf("curve-%s/%d%s", c.name, value, p.part)][system]
	if len(list) == 0 {
		return stats.Figure{}, false
	}
	return figureIn(list, p.of), true
}

// grid is the curve as a table: a line for each value, and for each panel a
// column for each system.
func (c curve) grid(r *report) (lines [][]string) {
	head := []string{c.parameter}
	for _, p := range c.panels {
		for _, s := range drawn {
			head = append(head, p.head+", "+s.name)
		}
	}
	for _, v := range c.measured(r) {
		line := []string{c.show(float64(v))}
		for _, p := range c.panels {
			for _, s := range drawn {
				text := ""
				if f, ok := c.figure(r, p, s.system, v); ok {
					text = f.String()
				}
				line = append(line, text)
			}
		}
		lines = append(lines, line)
	}
	if lines == nil {
		return nil
	}
	return append([][]string{head}, lines...)
}

// charts returns one chart for each panel of the curve.
func (c curve) charts(r *report) (charts []chart.Chart) {
	values := c.measured(r)
	for _, p := range c.panels {
		ch := chart.Chart{Title: p.head, XLabel: c.parameter, FormatX: c.show, LogY: p.log}
		for _, s := range drawn {
			l := chart.Line{Name: s.name}
			for _, v := range values {
				if f, ok := c.figure(r, p, s.system, v); ok && f.Low > 0 { // zero has no place on a logarithmic scale
					l.Points = append(l.Points, chart.Point{X: float64(v), Y: f})
				}
			}
			ch.Lines = append(ch.Lines, l)
		}
		charts = append(charts, ch)
	}
	return charts
}

func (c curve) file() string { return "curves-" + c.name + ".svg" }

// saveCurves draws each measured curve into a file of its own.
func (r *report) saveCurves(dir string) error {
	for _, c := range curves {
		if len(c.measured(r)) == 0 {
			continue
		}
		if err := chart.Save(filepath.Join(dir, c.file()), c.title, c.charts(r)); err != nil {
			return err
		}
	}
	return nil
}
