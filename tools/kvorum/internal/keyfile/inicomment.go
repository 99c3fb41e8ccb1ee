package keyfile

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// findINIComment returns the comment at the end of the text after an entry's delimiter, or "". It also
// reports whether a quote before the comment is not closed.
//
// A comment begins with ; or # after white space, outside balanced quotes. At the start of the value, white space must also
// follow that character, so that a colour such as #fff is a value.
func findINIComment(text string) (comment string, unclosed bool) {
	start := len(text) - len(strings.TrimLeft(text, " \t"))
	for i := start; i < len(text); i++ {
		before, rest := text[:i], text[i:]
		if isINIComment(rest) && endsWithBlank(before) && (i > start || isIndented(rest[1:])) {
			return rest, unclosed
		}
		quote := openingQuote(before, rest, i == start)
		if quote == "" {
			continue
		}
		switch length := quotedLength(rest, quote); {
		case length > 0:
			i += length - 1
		case i == start:
			return "", true // the whole value is inside the quote
		default:
			unclosed = true
		}
	}
	return "", unclosed
}

func endsWithBlank(text string) bool {
	return strings.HasSuffix(text, " ") || strings.HasSuffix(text, "\t")
}

// openingQuote returns the quote with which rest begins, or "". An apostrophe in a word is not a quote.
// Triple quotes and backticks count only at the start of the value, where the library reads them.
func openingQuote(before, rest string, atStart bool) string {
	last, _ := utf8.DecodeLastRuneInString(before)
	switch {
	case atStart && strings.HasPrefix(rest, `"""`):
		return `"""`
	case atStart && rest[0] == '`':
		return "`"
	case rest[0] == '"' && last != '\\':
		return `"`
	case rest[0] == '\'' && !unicode.IsLetter(last) && !unicode.IsDigit(last):
		return "'"
	}
	return ""
}

// quotedLength returns the length of the quoted text at the start of text, with both quotes, or 0 if
// the quote is not closed. A backslash escapes a character only in double quotes.
func quotedLength(text, quote string) int {
	for i := len(quote); i < len(text); i++ {
		if strings.HasPrefix(text[i:], quote) {
			return i + len(quote)
		}
		if text[i] == '\\' && quote == `"` {
			i++
		}
	}
	return 0
}

// isDoubtfulComment reports whether text directly follows the ; or # of a comment, as in the password "abc #123".
func isDoubtfulComment(comment string) bool {
	text := strings.TrimLeft(comment, ";#")
	return text != "" && !isIndented(text)
}

func errDoubtfulComment(comment string) error {
	return fmt.Errorf("%c may begin a comment or belong to the value: put a space after it, or the value in quotes", comment[0])
}
