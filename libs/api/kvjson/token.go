package kvjson

import "strconv"

// end is what peek returns at the end of the text.
const end rune = -1

// peek returns the first byte of the next token.
func (r *reader) peek() rune {
	for ; r.pos < len(r.data); r.pos++ {
		switch c := r.data[r.pos]; c {
		case ' ', '\t', '\r', '\n':
		default:
			return rune(c)
		}
	}
	return end
}

// take consumes the single-byte token c, or fails if the next token is another.
func (r *reader) take(c rune) {
	if r.err != nil {
		return
	}
	if got := r.peek(); got != c {
		r.fail("want %q, got %s", c, describe(got))
		return
	}
	r.pos++
}

// word consumes the characters that can make up a literal or a number. The caller validates them.
func (r *reader) word() []byte {
	r.peek()
	start := r.pos
	for ; r.pos < len(r.data); r.pos++ {
		c := r.data[r.pos]
		if (c|0x20 < 'a' || c|0x20 > 'z') && (c < '0' || c > '9') && c != '-' && c != '+' && c != '.' {
			break
		}
	}
	return r.data[start:r.pos]
}

// describe names the kind of value that begins with c. Quoting c would suggest that it is the whole value.
func describe(c rune) string {
	switch c {
	case end:
		return "the end of the body"
	case '"':
		return "a string"
	case '{':
		return "an object"
	case '[':
		return "an array"
	case '-', '0', '1', '2', '3', '4', '5', '6', '7', '8', '9':
		return "a number"
	}
	if lower := c | 0x20; 'a' <= lower && lower <= 'z' {
		return "an unquoted word"
	}
	return strconv.QuoteRune(c)
}
