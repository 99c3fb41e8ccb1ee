package api

import (
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Headers with the metadata of a revision, on answers to gets and on watch events.
// HeaderNote is also a request header of writes. The values of HeaderAuthor and HeaderNote
// are escaped with EscapeText.
const (
	HeaderTime   = "Kv-Time"
	HeaderAuthor = "Kv-Author"
	HeaderNote   = "Kv-Note"
)

// MaxNoteBytes bounds the note of a write, before escaping. A longer note fails with too_large.
const MaxNoteBytes = 256

// CheckNote refuses a note that is too long or is not UTF-8.
func CheckNote(note string) error {
	switch {
	case len(note) > MaxNoteBytes:
		return Errorf(KindTooLarge, "the note has %d bytes, more than %d", len(note), MaxNoteBytes)
	case !utf8.ValidString(note):
		return Errorf(KindBadRequest, "the note is not valid UTF-8")
	}
	return nil
}

// EscapeText encodes text as an ASCII header value, reversibly. '%', bytes that are not
// printable ASCII, and a space at either end become %XX.
func EscapeText(text string) string {
	const hex = "0123456789ABCDEF"
	var escaped []byte // nil while nothing needed escaping
	for i := range len(text) {
		c := text[i]
		if c == '%' || unprintable(rune(c)) || (c == ' ' && (i == 0 || i == len(text)-1)) {
			if escaped == nil {
				escaped = append(make([]byte, 0, len(text)+16), text[:i]...)
			}
			escaped = append(escaped, '%', hex[c>>4], hex[c&15])
		} else if escaped != nil {
			escaped = append(escaped, c)
		}
	}
	if escaped == nil {
		return text
	}
	return string(escaped)
}

// UnescapeText reverses EscapeText. A '%' that is not followed by two hexadecimal digits
// stands for itself, so most text can be sent unescaped.
func UnescapeText(value string) string {
	if !strings.Contains(value, "%") {
		return value
	}
	text := make([]byte, 0, len(value))
	for i := 0; i < len(value); i++ {
		c := value[i]
		if c == '%' && i+2 < len(value) {
			if n, err := strconv.ParseUint(value[i+1:i+3], 16, 8); err == nil {
				c, i = byte(n), i+2
			}
		}
		text = append(text, c)
	}
	return string(text)
}

// AppendTime appends a Unix time in nanoseconds as RFC 3339, in UTC. The result is the same as with time.RFC3339Nano, but
// AppendTime is much faster, which matters because every reply to a get contains a time.
func AppendTime(b []byte, nanos int64) []byte {
	t := time.Unix(0, nanos).UTC()
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	text := [...]byte{4: '-', 7: '-', 10: 'T', 13: ':', 16: ':', 19: '.', 28: 0}
	pair := func(at, n int) { text[at], text[at+1] = '0'+byte(uint(n)/10), '0'+byte(uint(n)%10) }
	pair(0, year/100)
	pair(2, year%100)
	pair(5, int(month))
	pair(8, day)
	pair(11, hour)
	pair(14, minute)
	pair(17, second)
	end := 19
	for i, n := 28, uint(t.Nanosecond()); i > 19; i, n = i-1, n/10 {
		text[i] = '0' + byte(n%10)
		if n%10 != 0 {
			end = max(end, i+1)
		}
	}
	return append(append(b, text[:end]...), 'Z')
}

// ParseTime converts RFC 3339 to Unix time in nanoseconds. It refuses times that do not
// fit into an int64, and the epoch itself: the protocol uses 0 for no time.
func ParseTime(text string) (int64, error) {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return 0, Errorf(KindBadRequest, "%.64q is not a time like 2026-12-25T14:00:00Z (RFC 3339)", text)
	}
	nanos := t.UnixNano()
	if nanos == 0 || !time.Unix(0, nanos).Equal(t) {
		return 0, Errorf(KindBadRequest, "the time %.64s is not between 1678 and 2262, or is the Unix epoch", text)
	}
	return nanos, nil
}

// SetMetadata adds the headers for a revision's time, author and note, where they are set.
func SetMetadata(header map[string][]string, timeNanos int64, author, note string) {
	if timeNanos != 0 {
		var buf [len(time.RFC3339Nano)]byte
		header[HeaderTime] = []string{string(AppendTime(buf[:0], timeNanos))}
	}
	if author != "" {
		header[HeaderAuthor] = []string{EscapeText(author)}
	}
	if note != "" {
		header[HeaderNote] = []string{EscapeText(note)}
	}
}

// ParseMetadata is the inverse of SetMetadata.
func ParseMetadata(header map[string][]string) (timeNanos int64, author, note string, err error) {
	if v := header[HeaderTime]; len(v) > 0 {
		timeNanos, err = ParseTime(v[0])
	}
	if v := header[HeaderAuthor]; len(v) > 0 {
		author = UnescapeText(v[0])
	}
	if v := header[HeaderNote]; len(v) > 0 {
		note = UnescapeText(v[0])
	}
	return timeNanos, author, note, err
}
