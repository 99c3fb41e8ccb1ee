// Package unicode15 makes quoted and printable text independent of the release of Go.
//
// The verb %q escapes the characters that the toolchain's version of Unicode lacks, so each release of Go that adds characters
// changes its output. Text that nodes measure, hash or compare is quoted as by Go 1.26, which has Unicode 15.0.
package unicode15

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/rangetable"
)

var assigned = rangetable.Assigned("15.0.0")

// IsPrint is unicode.IsPrint as in Go 1.26.
func IsPrint(r rune) bool { return unicode.IsPrint(r) && unicode.Is(assigned, r) }

// Escape replaces each character that Unicode 15.0 lacks with the escape sequence that %q of Go 1.26 prints for it.
//
// The result equals the text that Go 1.26 formats only if all such characters came through %q, and the text has not been padded or
// cut since. Escape cannot tell them from those that came through %s, which Go 1.26 does not escape.
func Escape(quoted string) string {
	var out strings.Builder
	copied := 0
	for i, r := range quoted {
		if r < utf8.RuneSelf || unicode.Is(assigned, r) {
			continue
		}
		out.WriteString(quoted[copied:i])
		copied = i + utf8.RuneLen(r)
		if r <= 0xffff {
			fmt.Fprintf(&out, `\u%04x`, r)
		} else {
			fmt.Fprintf(&out, `\U%08x`, r)
		}
	}
	if copied == 0 {
		return quoted
	}
	return out.String() + quoted[copied:]
}
