package console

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
		for _, p := range parts(in) {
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
		count(0): "0", count(999): "999", count(1000): "1\u2009000", count(-1234567): "-1\u2009234\u2009567",
		size(0): "0\u2009B", size(1023): "1023\u2009B", size(1 << 10): "1.0\u2009KiB", size(1000 << 10): "1.0\u2009MiB", size(64 << 30): "64\u2009GiB",
		span(1500 * time.Millisecond): "1.5s", span(90 * time.Second): "1m 30s", span(26 * time.Hour): "1d 2h",
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
