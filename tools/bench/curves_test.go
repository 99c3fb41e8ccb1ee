package main

import (
	"encoding/xml"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// TestCurves: from the rows to the table and the pictures.
func TestCurves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rep := runFake(t, &fake{}, "curve-clients/1,curve-clients/16,curve-values/32,curve-history/100,curve-keys/1000,curve-nodes/3")
		if rep.Failed != nil {
			t.Fatal(rep.Failed)
		}
		clients := curves[0].grid(rep)
		if len(clients) != 3 || clients[0][3] != "gets/s, Kvorum" || clients[2][0] != "16" || !strings.HasPrefix(clients[2][3], "15") && !strings.HasPrefix(clients[2][3], "16") || clients[2][4] != "" {
			t.Errorf("%q", clients)
		}
		if l := rep.Results["curve-keys/1000"]["kvorum"][0].Load; l == nil || len(l.Restarts) != 1 {
			t.Errorf("restarts: %+v", l)
		}
		dir := t.TempDir()
		must.OK(t, rep.saveCurves(dir))
		for _, c := range curves {
			b, err := os.ReadFile(filepath.Join(dir, "curves-"+c.name+".svg"))
			must.OK(t, err)
			testXML(t, string(b))
		}
		page := filepath.Join(dir, "page.md")
		must.OK(t, rep.saveMarkdown(page, ""))
		if b, _ := os.ReadFile(page); !strings.Contains(string(b), "](curves-keys.svg)\n\n| keys | puts/s, Kvorum |") {
			t.Errorf("no picture above its table:\n%s", b)
		}
	})
}

func TestDraw(t *testing.T) {
	at := func(x, y float64) point { return point{x, figure{y, y, y}} }
	svg := string(drawSVG("a < b", []chart{
		{title: "puts/s", axis: "size", show: inBinary, log: true, lines: []line{
			{"one", []point{at(1, 10), at(32, 100), at(1024, 1000)}}, {"two", []point{at(1, 20), {1024, figure{200, 100, 1000}}}},
		}},
		{title: "seconds", axis: "keys", show: thousands, lines: []line{{"one", []point{at(1000, 0), at(1_000_000, 9)}}}},
		{title: "nothing"},
	}))
	testXML(t, svg)
	for _, want := range []string{
		"<title>a &lt; b</title>", ">1 KiB<", ">32 B<", ">1M<", ">one<", ">two<",
		`d="M70.0 194.0 231.0 114.0 392.0 34.0 "`, // from the lower left through the middle to the upper right
		`d="M70.0 194.0 392.0 50.0 "`,             // from zero to 9 of 10
		`d="M392.0 114.0V34.0"`,                   // the spread
	} {
		if !strings.Contains(svg, want) {
			t.Errorf("%s is not in\n%s", want, svg)
		}
	}
}

func testXML(t *testing.T, text string) {
	t.Helper()
	d := xml.NewDecoder(strings.NewReader(text))
	for {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
	}
}

func TestTicks(t *testing.T) {
	for _, x := range []struct {
		got  []float64
		want string
	}{
		{linearTicks(0), "0 0.2 0.4 0.6 0.8 1"}, {linearTicks(1), "0 0.2 0.4 0.6 0.8 1"}, {linearTicks(4100), "0 1k 2k 3k 4k 5k"}, {linearTicks(9), "0 2 4 6 8 10"},
		{logTicks(10, 1000), "10 100 1k"}, {logTicks(15, 15), "10 100"}, {logTicks(10, 10), "10 100"}, {logTicks(0.5, 2), "0.1 1 10"},
	} {
		var texts []string
		for _, v := range x.got {
			texts = append(texts, thousands(v))
		}
		if got := strings.Join(texts, " "); got != x.want {
			t.Errorf("%s, not %s", got, x.want)
		}
	}
}
