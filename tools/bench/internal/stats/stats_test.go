package stats

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

func TestLatencies(t *testing.T) {
	l := NewLatencies()
	for i := 1; i <= 1000; i++ {
		l.Record(time.Duration(i) * time.Millisecond)
	}
	l.Record(time.Hour) // as a minute
	s := l.Summary()
	for _, x := range []struct {
		name      string
		got, want float64
	}{{"p50", s.P50, 501}, {"p99", s.P99, 991}, {"p99.9", s.P999, 1000}, {"max", s.Max, 60_000}} {
		if x.got < x.want*0.998 || x.got > x.want*1.002 {
			t.Errorf("%s is %v ms, not %v", x.name, x.got, x.want)
		}
	}
}

func TestFigures(t *testing.T) {
	for _, x := range []struct {
		values []float64
		want   Figure
	}{
		{[]float64{7}, Figure{Median: 7, Low: 7, High: 7}},
		{[]float64{3, 1, 2}, Figure{Median: 2, Low: 1, High: 3}},
		{[]float64{4, 1, 2, 3}, Figure{Median: 2.5, Low: 1, High: 4}},
	} {
		if got := FigureOf(x.values); got != x.want {
			t.Errorf("figure of %v is %+v, not %+v", x.values, got, x.want)
		}
	}
}

// The ranks are those of the tables for the sign test.
func TestConfidenceOfTheMedian(t *testing.T) {
	for n, want := range map[int]Figure{1: {1, 1, 1}, 8: {4.5, 1, 8}, 9: {5, 2, 8}, 15: {8, 4, 12}, 25: {13, 8, 18}} {
		var values []float64
		for i := range n {
			values = append(values, float64(n-i))
		}
		if got := MedianOf(values); got != want {
			t.Errorf("the median of 1 to %d is %+v, not %+v", n, got, want)
		}
	}
}

func TestShort(t *testing.T) {
	for v, want := range map[float64]string{0: "0", 0.0034: "0.0034", 0.1234: "0.12", 9.994: "9.99", 12.34: "12.3", 99.96: "100", 1234.5: "1234", 123456: "123k"} {
		if got := Short(v); got != want {
			t.Errorf("%v is shown as %s, not %s", v, got, want)
		}
	}
}

func TestTally(t *testing.T) {
	var errs Tally
	for i := range 10 {
		errs.Add(fmt.Errorf("no answer about key %d in 10 s", i))
		errs.Add(errors.New(string(rune('a' + i))))
	}
	count, texts := errs.Take()
	if count != 20 || texts["no answer about key N in N s"] != 10 || texts["others"] != 10-(tallyTexts-1) {
		t.Errorf("%d errors: %v", count, texts)
	}
	count, _ = errs.Take()
	if count != 0 {
		t.Error("errors were counted twice")
	}
}
