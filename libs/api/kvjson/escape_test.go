package kvjson

import (
	"bytes"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Every pair of bytes is tried at each place of a word, and in the rest after the last word.
func TestNextEscapeFindsTheFirstEscapedByte(t *testing.T) {
	escaped := func(c byte) bool { return c < ' ' || c == '"' || c == '\\' }
	for place := range 10 {
		text := bytes.Repeat([]byte("a"), 11)
		for pair := range 1 << 16 {
			text[place], text[place+1] = byte(pair), byte(pair>>8)
			want := slices.IndexFunc(text, escaped)
			if want < 0 {
				want = len(text)
			}
			if got := nextEscape(text, 0); got != want {
				t.Fatalf("in %q: got %d, want %d", text, got, want)
			}
		}
	}
	must.Equal(t, nextEscape(`"01234567890"`, 1), 12)
}
