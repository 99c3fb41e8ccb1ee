package kvjson

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// text reads a string. The result may be part of the input: copy it to keep it.
func (r *reader) text() []byte {
	if r.err != nil {
		return nil
	}
	if c := r.peek(); c != '"' {
		r.fail("want a string, got %s", describe(c))
		return nil
	}
	start := r.pos + 1
	stop, escaped := start, false
	for ; stop < len(r.data) && r.data[stop] != '"'; stop++ {
		switch c := r.data[stop]; {
		case c == '\\':
			escaped = true
			stop++ // whatever it escapes, it does not end the string
		case c < ' ':
			r.fail("control character %#02x in a string: escape it", c)
			return nil
		}
	}
	if stop >= len(r.data) {
		r.pos = len(r.data)
		r.fail("unterminated string")
		return nil
	}
	r.pos = stop + 1
	s := r.data[start:stop]
	if !utf8.Valid(s) {
		r.fail("invalid UTF-8 in a string: send bytes as base64")
		return nil
	}
	if escaped {
		return r.unescape(s)
	}
	return s
}

// unescape resolves the escapes of a string in valid UTF-8.
func (r *reader) unescape(s []byte) []byte {
	out := make([]byte, 0, len(s))
	for {
		i := bytes.IndexByte(s, '\\')
		if i < 0 {
			return append(out, s...)
		}
		out, s = append(out, s[:i]...), s[i+1:]
		c := s[0] // text saw to it that something follows
		s = s[1:]
		if c == 'u' {
			char, n := unicodeEscape(s)
			if n == 0 {
				r.fail("a \\u escape is not a valid character: send bytes as base64")
				return nil
			}
			out, s = utf8.AppendRune(out, char), s[n:]
			continue
		}
		i = bytes.IndexByte([]byte(`"\/bfnrt`), c)
		if i < 0 {
			r.fail("unknown escape %q in a string", []byte{'\\', c})
			return nil
		}
		out = append(out, "\"\\/\b\f\n\r\t"[i])
	}
}

// unicodeEscape is the character of what follows a \u, and how many bytes it
// takes: 4, 10 for a surrogate pair, 0 if it is none.
func unicodeEscape(s []byte) (rune, int) {
	high, ok := hex4(s)
	if !ok {
		return 0, 0
	}
	if !utf16.IsSurrogate(high) {
		return high, 4
	}
	if len(s) < 10 || s[4] != '\\' || s[5] != 'u' {
		return 0, 0
	}
	low, ok := hex4(s[6:])
	char := utf16.DecodeRune(high, low)
	if !ok || char == utf8.RuneError {
		return 0, 0
	}
	return char, 10
}

func hex4(s []byte) (rune, bool) {
	if len(s) < 4 {
		return 0, false
	}
	n, err := strconv.ParseUint(string(s[:4]), 16, 16)
	return rune(n), err == nil
}

const lowerHex = "0123456789abcdef"

// textBytes is what appendText takes, without the quotes.
func textBytes(s []byte) (n int) {
	for _, c := range s {
		switch {
		case c == '"' || c == '\\' || c == '\n' || c == '\r' || c == '\t':
			n += 2
		case c < ' ':
			n += 6
		default:
			n++
		}
	}
	return n
}

// appendText appends a string with its quotes. s is valid UTF-8.
func appendText[T string | []byte](b []byte, s T) []byte {
	b = append(b, '"')
	done := 0
	for i := nextEscape(s, 0); i < len(s); i = nextEscape(s, i+1) {
		c := s[i]
		b = append(b, s[done:i]...)
		done = i + 1
		switch c {
		case '"', '\\':
			b = append(b, '\\', c)
		case '\n':
			b = append(b, '\\', 'n')
		case '\r':
			b = append(b, '\\', 'r')
		case '\t':
			b = append(b, '\\', 't')
		default:
			b = append(b, '\\', 'u', '0', '0', lowerHex[c>>4], lowerHex[c&15])
		}
	}
	return append(append(b, s[done:]...), '"')
}

// nextEscape returns the index of the first byte from i on that JSON escapes, or len(s). It tests eight bytes at a time.
func nextEscape[T string | []byte](s T, i int) int {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	for ; i+8 <= len(s); i += 8 {
		word := binary.LittleEndian.Uint64([]byte(s[i : i+8]))
		// Subtracting n from each byte sets the high bit of the first byte that is less than n, and of no ASCII byte before it.
		control := word - ones*' '
		quote := (word ^ ones*'"') - ones
		backslash := (word ^ ones*'\\') - ones
		if found := (control | quote | backslash) &^ word & highBits; found != 0 {
			return i + bits.TrailingZeros64(found)/8
		}
	}
	for i < len(s) && s[i] >= ' ' && s[i] != '"' && s[i] != '\\' {
		i++
	}
	return i
}
