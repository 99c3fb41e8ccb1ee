package unicode15

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The sum is that of %q in Go 1.26, without Escape.
func TestEveryCharacterIsQuotedAsByGo126(t *testing.T) {
	const want = "43460c814caca9055af7a71b085e6205c04368606859e4e2f15c24e6cee19a0c"
	sum := sha256.New()
	for r := range rune(unicode.MaxRune + 1) {
		sum.Write([]byte(Escape(fmt.Sprintf("%q", string(r)))))
	}
	if got := fmt.Sprintf("%x", sum.Sum(nil)); got != want {
		t.Errorf("the sum is %s, want %s. Go or x/text classifies a character differently, so nodes that are built with it "+
			"would diverge from the others. Make Escape compensate for that, and do not change the sum", got, want)
	}
}

// %q leaves exactly the printable characters as they are, apart from the quote and the backslash.
func TestIsPrintAgreesWithEscape(t *testing.T) {
	for r := range rune(unicode.MaxRune + 1) {
		if want := Escape(fmt.Sprintf("%q", string(r))) == `"`+string(r)+`"`; utf8.ValidRune(r) && r != '"' && r != '\\' && IsPrint(r) != want {
			t.Fatalf("IsPrint(%U) is %v", r, !want)
		}
	}
}

func TestEscape(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "",
		"é\U0001fae8":                   "é\U0001fae8", // Unicode 15.0
		"\u2ffc":                        `\u2ffc`,      // Unicode 15.1
		"a\U0001fae9\U0001fae9é\u2ffcb": `a\U0001fae9\U0001fae9é\u2ffcb`,
		"\xff\u2ffc\xf0\x9f":            "\xff\\u2ffc\xf0\x9f",
	} {
		must.Equal(t, Escape(text), want)
	}
}
