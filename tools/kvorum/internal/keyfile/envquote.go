package keyfile

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

var (
	errOpenQuote = errors.New("the quote is not closed")
	errContinued = errors.New("only a shell continues a line after a backslash: join the lines")
	errExpansion = errors.New("variables are not expanded: write out the value, or put it in single quotes to store the $")
	errLongValue = errors.New("the value is too long")
)

// drivePath matches the start of a Windows path whose backslashes are not doubled.
var drivePath = regexp.MustCompile(`^[A-Z]:\\[^\\]`)

// envValue is the value of a variable in a .env file.
type envValue struct{ text []byte }

func isQuoted(s string) bool {
	return strings.HasPrefix(s, "'") || strings.HasPrefix(s, `"`) || strings.HasPrefix(s, "$'")
}

// quoted reads adjacent quoted parts, and returns what follows the last line of the value.
func (v *envValue) quoted(s string) (rest string, err error) {
	if strings.HasPrefix(s, `"""`) || strings.HasPrefix(s, "'''") {
		return "", errors.New("dotenv dialects disagree about triple quotes: use one quote")
	}
	for err == nil {
		switch {
		case len(v.text) > api.MaxRequestBytes:
			err = errLongValue
		case strings.HasPrefix(s, "'"):
			s, err = v.singleQuoted(s[1:])
		case strings.HasPrefix(s, `"`):
			s, err = v.doubleQuoted(s[1:])
		case strings.HasPrefix(s, "$'"):
			s, err = v.dollarQuoted(s[2:])
		case strings.HasPrefix(s, `\'`):
			v.text, s = append(v.text, '\''), s[2:]
		default:
			s, rest, _ = strings.Cut(s, "\n")
			if text, _ := cutComment(s); text != "" {
				return "", errors.New("text follows the closing quote")
			}
			return rest, nil
		}
	}
	return "", err
}

func (v *envValue) singleQuoted(s string) (string, error) {
	part, rest, closed := strings.Cut(s, "'")
	switch {
	case !closed:
		return "", errOpenQuote
	case len(part) > api.MaxRequestBytes:
		return "", errLongValue
	case strings.HasSuffix(part, `\`) && rest != "" && rest[0] != '\n' && !strings.HasPrefix(rest, `\''`):
		return "", errors.New(`\' is a quote for Python and Compose, and ends the value for a shell: use double quotes`)
	}
	v.text = append(v.text, part...)
	return rest, nil
}

// doubleQuoted reads a part in double quotes, and returns the text after it. A backslash that begins no known escape is kept.
func (v *envValue) doubleQuoted(s string) (string, error) {
	control, kept := false, false // the kinds of backslashes so far; a path such as .\temp\data has both
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case len(v.text) > api.MaxRequestBytes:
			return "", errLongValue
		case c == '"' && control && drivePath.MatchString(s):
			return "", errors.New(`a backslash of this path begins an escape: use single quotes, or write each backslash as \\`)
		case c == '"' && control && kept:
			return "", errors.New(`only some of the backslashes begin an escape: use single quotes, or write each backslash as \\`)
		case c == '"':
			return s[i+1:], nil
		case c == '$' && expansion.MatchString(s[i:min(i+2, len(s))]):
			return "", errExpansion
		case strings.HasPrefix(s[i:], "\\\n"):
			return "", errContinued
		case c == '\\' && i+1 < len(s):
			k := strings.IndexByte("nrt\\$`\"", s[i+1])
			if k >= 0 {
				c, i = "\n\r\t\\$`\""[k], i+1
			}
			control, kept = control || c < ' ', kept || k < 0
		}
		v.text = append(v.text, c)
	}
	return "", errOpenQuote
}

// dollarQuoted reads a shell's $'...'.
func (v *envValue) dollarQuoted(s string) (string, error) {
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case len(v.text) > api.MaxRequestBytes:
			return "", errLongValue
		case c == '\'':
			return s[i+1:], nil
		case c == '\\' && i+1 < len(s):
			if k := strings.IndexByte(`abefnrtv\'"`, s[i+1]); k >= 0 {
				c, i = "\a\b\x1b\f\n\r\t\v\\'\""[k], i+1
			} else if b, err := strconv.ParseUint(s[i+2:min(i+4, len(s))], 16, 8); s[i+1] == 'x' && err == nil {
				c, i = byte(b), i+3
			} else {
				return "", errors.New(`unsupported escape in $'...': write a byte as \xHH`)
			}
		}
		v.text = append(v.text, c)
	}
	return "", errOpenQuote
}
