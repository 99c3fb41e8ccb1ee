package auth

import (
	"testing"
	"unicode"
)

// Names are checked when a change is applied, so every release must refuse the same ones.
func TestControlCharactersAreStable(t *testing.T) {
	for r := range rune(unicode.MaxRune + 1) {
		want := r < 0x20 || 0x7f <= r && r <= 0x9f
		if refused := checkName("user", string(r)) != nil; refused != want {
			t.Errorf("%U: refused is %v, want %v", r, refused, want)
		}
	}
}
