package chart

import (
	"image/color"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// Bars is a chart of horizontal bars in groups. All bars have the same linear scale, which begins at zero.
// The chart is narrow enough to be read on a phone, and needs no legend, because each bar has its name and value.
type Bars struct {
	Title string
	// Subtitle gives the unit, and says which direction is better.
	Subtitle string
	Groups   []Group
}

// Group is the bars that are compared with each other.
type Group struct {
	Title string
	Bars  []Bar
}

// Bar is one value. Label is the value as text.
type Bar struct {
	Name  string
	Color color.Color
	Value float64
	Label string
}

// The colours of bars. Blue and Orange are also those of the first two lines of a line chart.
var (
	Blue      = color.RGBA{0x09, 0x69, 0xda, 0xff}
	LightBlue = color.RGBA{0x80, 0xb8, 0xf5, 0xff}
	Orange    = color.RGBA{0xbc, 0x4c, 0x00, 0xff}
	Gray      = color.RGBA{0xaf, 0xb8, 0xc1, 0xff}
)

// The sizes are in points. The chart consists of lines of equal height.
const (
	barsWidth     = 340
	lineHeight    = 15
	barHeight     = 11
	groupGap      = 7
	textGap       = 5
	titleFontSize = 12
)

// fallbackWidth leaves room for a viewer that lacks the font and uses a wider one, such as DejaVu Sans.
const fallbackWidth = 1.17

// Save draws the chart into an SVG file.
func (c Bars) Save(path string) error {
	plain := text.Style{Color: color.Black, Font: textFont, YAlign: draw.YCenter, Handler: plot.DefaultTextHandler}
	large := plain
	large.Font.Size = titleFontSize

	height := vg.Length(2*padding + 2*lineHeight)
	var nameWidth, labelWidth vg.Length
	var largest float64
	for _, g := range c.Groups {
		height += vg.Length(groupGap + lineHeight*(1+len(g.Bars)))
		for _, b := range g.Bars {
			nameWidth = max(nameWidth, plain.Width(b.Name)*fallbackWidth)
			labelWidth = max(labelWidth, plain.Width(b.Label)*fallbackWidth)
			largest = max(largest, b.Value)
		}
	}
	left := 2*padding + nameWidth + textGap
	longest := barsWidth - padding - labelWidth - textGap - left

	canvas, picture := newPicture(barsWidth, height)
	y := height - padding + lineHeight/2.0
	beginLine := func(style text.Style, x vg.Length, s string) {
		y -= lineHeight
		picture.FillText(style, vg.Point{X: x, Y: y}, s)
	}
	beginLine(large, padding, c.Title)
	beginLine(plain, padding, c.Subtitle)
	for _, g := range c.Groups {
		y -= groupGap
		beginLine(plain, padding, g.Title)
		for _, b := range g.Bars {
			beginLine(plain, 2*padding, b.Name)
			right := left
			if b.Value > 0 {
				right += longest * vg.Length(b.Value/largest)
			}
			bar := vg.Rectangle{Min: vg.Point{X: left, Y: y - barHeight/2.0}, Max: vg.Point{X: right, Y: y + barHeight/2.0}}
			picture.SetColor(b.Color)
			picture.Fill(bar.Path())
			picture.FillText(plain, vg.Point{X: right + textGap, Y: y}, b.Label)
		}
	}
	return savePicture(path, c.Title, canvas)
}
