// Package chart draws the benchmark's line and bar charts as SVG files, with gonum.org/v1/plot.
package chart

import (
	"cmp"
	"fmt"
	"html"
	"image/color"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"

	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

// Chart is a line chart with a logarithmic x axis.
type Chart struct {
	Title  string
	XLabel string
	// FormatX returns the label of an x value. Every x value of a point has a tick.
	FormatX func(x float64) string
	// LogY makes the y axis logarithmic too. Otherwise it begins at zero.
	LogY  bool
	Lines []Line
}

// Line is the points of one system. Its position in a chart determines its colour, dashes and marks.
type Line struct {
	Name   string
	Points []Point
}

// Point is drawn at the median of Y, with an error bar from the lowest to the highest value.
// Values on a logarithmic axis must be positive.
type Point struct {
	X float64
	Y stats.Figure
}

// The sizes are in points. A picture has a legend above a grid of charts.
const (
	columns      = 2
	chartWidth   = 322
	chartHeight  = 190
	legendHeight = 24
	legendWidth  = 150 // of one entry
	padding      = 10
)

// styles differ in dashes and marks as well as in colour, for readers who cannot tell the colours apart.
var styles = []struct {
	color  color.Color
	dashes []vg.Length
	mark   draw.GlyphDrawer
}{
	{Blue, nil, draw.CircleGlyph{}},
	{Orange, []vg.Length{5, 3}, draw.SquareGlyph{}},
	{color.RGBA{0x1a, 0x7f, 0x37, 0xff}, []vg.Length{1.5, 2}, draw.PyramidGlyph{}},
}

var textFont = font.Font{Typeface: "Liberation", Variant: "Sans", Size: 10}

// Save draws charts into an SVG file. There must be at least one, and all must have the same lines
// in the same order, because they share the legend.
func Save(path, title string, charts []Chart) error {
	rows := (len(charts) + columns - 1) / columns
	canvas, picture := newPicture(columns*chartWidth, vg.Length(legendHeight+rows*chartHeight))
	drawLegend(picture, charts)
	grid := draw.Tiles{Rows: rows, Cols: columns, PadTop: legendHeight + padding, PadBottom: padding, PadLeft: padding, PadRight: padding, PadX: 2 * padding, PadY: 2 * padding}
	for i, c := range charts {
		if !slices.ContainsFunc(c.Lines, hasPoints) {
			continue
		}
		p, err := c.plot()
		if err != nil {
			return fmt.Errorf("draw %s: %w", c.Title, err)
		}
		p.Draw(grid.At(picture, i%columns, i/columns))
	}
	return savePicture(path, title, canvas)
}

// newPicture returns a white canvas. The background is opaque, so that the texts can also be read on a dark page.
func newPicture(width, height vg.Length) (*vgsvg.Canvas, draw.Canvas) {
	canvas := vgsvg.New(width, height)
	picture := draw.New(canvas)
	picture.SetColor(color.White)
	picture.Fill(picture.Path())
	return canvas, picture
}

func savePicture(path, title string, canvas *vgsvg.Canvas) error {
	var svg strings.Builder
	if _, err := canvas.WriteTo(&svg); err != nil {
		return err
	}
	// The library writes neither a title for screen readers nor a fallback for its font.
	text := strings.Replace(svg.String(), "<g ", "<title>"+html.EscapeString(title)+"</title>\n<g ", 1)
	text = strings.ReplaceAll(text, "font-family:Liberation Sans;", "font-family:Liberation Sans,Arial,sans-serif;")
	return os.WriteFile(path, []byte(text), 0o644)
}

func hasPoints(l Line) bool { return len(l.Points) > 0 }

// drawLegend names, in one row at the top of the picture, the lines that have points in any chart.
func drawLegend(picture draw.Canvas, charts []Chart) {
	left := vg.Length(4 * padding)
	for i, l := range charts[0].Lines {
		if !slices.ContainsFunc(charts, func(c Chart) bool { return hasPoints(c.Lines[i]) }) {
			continue
		}
		legend := plot.NewLegend()
		legend.TextStyle.Font = textFont
		legend.Top, legend.Left = true, true
		legend.XOffs, legend.YOffs = left, -padding
		line, marks := styled(i, nil)
		legend.Add(l.Name, line, marks)
		legend.Draw(picture)
		left += legendWidth
	}
}

// styled returns the line and the marks through points, in the style of a chart's i-th line.
func styled(i int, points plotter.XYs) (*plotter.Line, *plotter.Scatter) {
	s := styles[i%len(styles)]
	return &plotter.Line{XYs: points, LineStyle: draw.LineStyle{Color: s.color, Width: 1.5, Dashes: s.dashes}},
		&plotter.Scatter{XYs: points, GlyphStyle: draw.GlyphStyle{Color: s.color, Radius: 3, Shape: s.mark}}
}

func (c Chart) plot() (*plot.Plot, error) {
	p := plot.New()
	p.Title.Text, p.X.Label.Text = c.Title, c.XLabel
	for _, f := range []*font.Font{&p.Title.TextStyle.Font, &p.X.Label.TextStyle.Font, &p.X.Tick.Label.Font, &p.Y.Tick.Label.Font} {
		*f = textFont
	}
	p.Title.Padding = padding / 2
	p.Add(&plotter.Grid{Horizontal: draw.LineStyle{Color: color.Gray{0xd8}, Width: 0.5}})
	var xTicks plot.ConstantTicks
	for i, l := range c.Lines {
		if !hasPoints(l) {
			continue
		}
		var data struct {
			plotter.XYs
			plotter.YErrors
		}
		for _, point := range l.Points {
			y := point.Y
			data.XYs = append(data.XYs, plotter.XY{X: point.X, Y: y.Median})
			data.YErrors = append(data.YErrors, struct{ Low, High float64 }{y.Median - y.Low, y.High - y.Median})
			tick := plot.Tick{Value: point.X, Label: c.FormatX(point.X)}
			if !slices.Contains(xTicks, tick) {
				xTicks = append(xTicks, tick)
			}
		}
		bars, err := plotter.NewYErrorBars(data)
		if err != nil {
			return nil, err
		}
		line, marks := styled(i, data.XYs)
		bars.Color, bars.CapWidth = line.Color, 0
		p.Add(bars, line, marks)
	}
	// The margin also keeps the range positive and not empty when there is only one x value.
	const margin = 1.2
	p.X.Min, p.X.Max = p.X.Min/margin, p.X.Max*margin
	p.X.Scale, p.X.Tick.Marker = plot.LogScale{}, xTicks
	c.scaleY(&p.Y)
	return p, nil
}

// scaleY widens the y axis, whose range is that of the data, to zero or to powers of ten.
func (c Chart) scaleY(axis *plot.Axis) {
	var ticker plot.Ticker = plot.DefaultTicks{}
	if c.LogY {
		axis.Scale, ticker = plot.LogScale{}, plot.LogTicks{}
		axis.Min = math.Pow(10, math.Floor(math.Log10(axis.Min)))
		axis.Max = math.Pow(10, math.Floor(math.Log10(axis.Max))+1)
	} else {
		axis.Min, axis.Max = 0, cmp.Or(axis.Max*1.1, 1)
	}
	ticks := ticker.Ticks(axis.Min, axis.Max)
	ticks = slices.DeleteFunc(ticks, plot.Tick.IsMinor)
	for i := range ticks {
		ticks[i].Label = Thousands(ticks[i].Value)
	}
	axis.Tick.Marker = plot.ConstantTicks(ticks)
}

// Thousands formats a number as 20, 20k or 20M.
func Thousands(v float64) string { return inUnits(v, 1000, "", "k", "M") }

// Bytes formats a number of bytes as 2 B, 2 KiB or 2 MiB.
func Bytes(v float64) string { return inUnits(v, 1024, " B", " KiB", " MiB") }

func inUnits(v, step float64, units ...string) string {
	for v >= step && len(units) > 1 {
		v, units = v/step, units[1:]
	}
	return strconv.FormatFloat(v, 'g', 4, 64) + units[0]
}
