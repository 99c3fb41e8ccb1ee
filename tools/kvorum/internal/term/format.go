package term

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// QuoteKey is like Quote, but also quotes text with spaces. It is for a field that a space separates from the next.
func QuoteKey(key string) string {
	if strings.Contains(key, " ") {
		return strconv.Quote(key)
	}
	return Quote(key)
}

// Quote returns s unchanged if it is safe on a terminal and in a table, and otherwise as
// a Go string literal.
func Quote(s string) string {
	quoted := strconv.Quote(s)
	if s == "" || len(quoted) != len(s)+2 || !utf8.ValidString(s) {
		return quoted
	}
	return s
}

// Size formats a number of bytes with a binary prefix.
func Size(n uint64) string {
	const units = "KMGTPE"
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	f, i := float64(n)/1024, 0
	for f >= 1024 && i < len(units)-1 {
		f, i = f/1024, i+1
	}
	return fmt.Sprintf("%.1f %ciB", f, units[i])
}

// ErrorLine formats an error on one line. It omits a wrapped context error, which adds
// nothing to the message.
func ErrorLine(err error) string {
	text := err.Error()
	for _, e := range []error{context.Canceled, context.DeadlineExceeded} {
		text = strings.ReplaceAll(text, " ("+e.Error()+")", "")
	}
	return strings.Join(strings.Fields(text), " ")
}
