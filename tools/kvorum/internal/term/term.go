// Package term formats output for terminals: it escapes control characters, measures and
// truncates text, aligns tables, and draws full-screen displays.
package term

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sys/unix"
)

// Writer escapes control characters, so that keys and values cannot send commands to the
// terminal that it wraps.
type Writer struct{ io.Writer }

func (w Writer) Write(p []byte) (int, error) {
	if _, err := w.Writer.Write(escape(p)); err != nil {
		return 0, err
	}
	return len(p), nil
}

func escape(p []byte) []byte {
	out := make([]byte, 0, len(p))
	for i := 0; i < len(p); {
		r, n := utf8.DecodeRune(p[i:])
		switch {
		case r == '\n', r == '\t', r == '\r' && bytes.HasPrefix(p[i+1:], []byte{'\n'}):
			out = append(out, p[i])
		case r == utf8.RuneError && n == 1:
			out = fmt.Appendf(out, `\x%02x`, p[i])
		case unicode.IsControl(r), unicode.Is(unicode.Bidi_Control, r):
			out = fmt.Appendf(out, `\u%04x`, r)
		default:
			out = append(out, p[i:i+n]...)
		}
		i += n
	}
	return out
}

// Width returns the number of columns of a terminal, and 0 for any other stream.
func Width(stream any) int {
	f, ok := stream.(*os.File)
	if !ok {
		return 0
	}
	size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ)
	switch {
	case err != nil:
		return 0
	case size.Col == 0: // unknown
		return 80
	}
	return int(size.Col)
}

// Truncate shortens text to width columns, including a final ellipsis.
func Truncate(text string, width int) string {
	used, end := 0, 0 // end: where the ellipsis would go
	for i, r := range text {
		if used+runeWidth(r) > width {
			return text[:end] + "…"
		}
		used += runeWidth(r)
		if used < width {
			end = i + utf8.RuneLen(r)
		}
	}
	return text
}

// TextWidth returns the number of columns that text occupies.
func TextWidth(text string) (n int) {
	for _, r := range text {
		n += runeWidth(r)
	}
	return n
}

func runeWidth(r rune) int {
	switch {
	case r < 0x300:
		return 1
	case unicode.In(r, unicode.Mn, unicode.Me):
		return 0
	case unicode.In(r, unicode.Han, unicode.Hangul, unicode.Hiragana, unicode.Katakana), 0xff01 <= r && r <= 0xff60, 0x1f300 <= r && r <= 0x1faff:
		return 2
	}
	return 1
}
