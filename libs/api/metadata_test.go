package api

import (
	"math"
	"strings"
	"testing"
	"time"
)

func FuzzEscapeText(f *testing.F) {
	for _, text := range []string{"", " ", "why not", " 100% ", "%41", "ü\r\n\x00\x7f", "%", "%4"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		value := EscapeText(text)
		if strings.ContainsFunc(value, unprintable) || strings.TrimSpace(value) != value || UnescapeText(value) != text {
			t.Errorf("%q is escaped as %q, and comes back as %q", text, value, UnescapeText(value))
		}
		UnescapeText(text) // must not panic
	})
}

func TestUnescapeTextKeepsPlainText(t *testing.T) {
	for _, text := range []string{"50% done", "100%", "%z1", "%+1", "für"} {
		if got := UnescapeText(text); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestParseTime(t *testing.T) {
	for text, want := range map[string]int64{
		"1970-01-01T01:00:01+01:00":      1e9,
		"2026-12-25T14:00:00.000000001Z": 1798207200_000000001,
		"1970-01-01T00:00:00Z":           0,
		"9999-01-01T00:00:00Z":           0,
		"2026-12-25 14:00":               0,
	} {
		if got, err := ParseTime(text); got != want || (want == 0) != (KindOf(err) == KindBadRequest) {
			t.Errorf("%s: %d, %v; want %d", text, got, err, want)
		}
	}
}

func FuzzAppendTime(f *testing.F) {
	for _, nanos := range []int64{math.MinInt64, -1, 1, 1e9, 1798207200_500000000, 1798207259_000123450, math.MaxInt64} {
		f.Add(nanos)
	}
	f.Fuzz(func(t *testing.T, nanos int64) {
		if got, want := string(AppendTime(nil, nanos)), time.Unix(0, nanos).UTC().Format(time.RFC3339Nano); got != want {
			t.Errorf("%d: %s, want %s", nanos, got, want)
		}
	})
}
