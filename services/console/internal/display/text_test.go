package display

import (
	"testing"
	"time"
)

// TestEscapes: what would not be seen, or would change how the rest is seen, is an escape.
func TestEscapes(t *testing.T) {
	for in, want := range map[string]string{
		"/é <b>": "/é <b>", "\xff\x00": `(\xff)(\x00)`, "a\nb": `a(\n)b`, "x\u202ey\u200b": `x(\u202e)y(\u200b)`, `\n`: `\n`, "�": "�",
	} {
		got := ""
		for _, p := range Parts(in) {
			if p.Escaped {
				got += "(" + p.Text + ")"
			} else {
				got += p.Text
			}
		}
		if got != want {
			t.Errorf("%q: %s, want %s", in, got, want)
		}
	}
}

func TestNumbers(t *testing.T) {
	for got, want := range map[string]string{
		Count(0): "0", Count(999): "999", Count(1000): "1\u2009000", Count(-1234567): "-1\u2009234\u2009567",
		Size(0): "0\u2009B", Size(1023): "1023\u2009B", Size(1 << 10): "1.0\u2009KiB", Size(1000 << 10): "1.0\u2009MiB", Size(64 << 30): "64\u2009GiB",
		Span(1500 * time.Millisecond): "1.5s", Span(90 * time.Second): "1m 30s", Span(26 * time.Hour): "1d 2h",
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
