// Package shell quotes text for a shell, so that it stays one word and nothing in it runs.
package shell

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Quote returns s in single quotes, or as $'...' if it has characters that are not printable, invalid UTF-8 or U+FFFD.
func Quote(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return r == utf8.RuneError || r != '\n' && r != '\t' && !strconv.IsGraphic(r) }) {
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	return escape(s)
}

func escape(s string) string {
	out := []byte("$'")
	for _, c := range []byte(s) {
		if c <= ' ' || c > '~' || c == '\'' || c == '\\' {
			out = fmt.Appendf(out, `\x%02x`, c)
		} else {
			out = append(out, c)
		}
	}
	return string(out) + "'"
}

var plainWord = regexp.MustCompile(`^[\w@%+:,./-][\w@%+:,./=-]*$`)

// Join returns a command on one line, with quotes only where they are needed. It stays the same
// command if runs of white space in it are collapsed, as in a log.
func Join(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		switch {
		case plainWord.MatchString(word):
			quoted[i] = word
		case strings.Join(strings.Fields(word), " ") == word:
			quoted[i] = Quote(word)
		default:
			quoted[i] = escape(word)
		}
	}
	return strings.Join(quoted, " ")
}
