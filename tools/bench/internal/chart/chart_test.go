package chart

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/tools/bench/internal/stats"
)

func TestSaveLabelsAxesAndLines(t *testing.T) {
	at := func(x, y float64) Point { return Point{x, stats.Figure{Median: y, Low: y / 2, High: y * 2}} }
	lines := func(points ...Point) []Line { return []Line{{"a & b", points}, {Name: "not measured"}} }
	path := filepath.Join(t.TempDir(), "chart.svg")
	must.OK(t, Save(path, "x < y", []Chart{
		{Title: "logarithmic", XLabel: "size", FormatX: Bytes, LogY: true, Lines: lines(at(32, 30), at(2048, 3000))},
		{Title: "one point", XLabel: "keys", FormatX: Thousands, LogY: true, Lines: lines(at(1, 1))},
		{Title: "zeros", XLabel: "keys", FormatX: Thousands, Lines: lines(at(1000, 0), at(5_000_000, 0))},
		{Title: "empty", Lines: lines()},
	}))
	data, err := os.ReadFile(path)
	must.OK(t, err)
	var texts []string
	decoder := xml.NewDecoder(bytes.NewReader(data))
	for {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		must.OK(t, err)
		text, ok := token.(xml.CharData)
		if ok {
			texts = append(texts, string(text))
		}
	}
	for text, want := range map[string]bool{
		"x < y": true, "a & b": true, "logarithmic": true, "size": true, "32 B": true, "2 KiB": true, "10k": true,
		"one point": true, "zeros": true, "5M": true, "0": true, "not measured": false, "empty": false,
	} {
		if slices.Contains(texts, text) != want {
			t.Errorf("the picture has the text %q: %v, want %v", text, !want, want)
		}
	}
}
