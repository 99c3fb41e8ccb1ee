package keymap

import "strings"

// rawMark is the suffix of a stored key segment that comes from a raw token. A raw token is a subject token with an unescaped
// byte, such as a colon, that some KeyValue clients send but others reject.
//
// For example, user:1 and user=x3A1 are different KeyValue keys, and the second is stored as the segment user:1. So the first is
// stored as user:1=xRAW. A token may itself end in one or more copies of rawMark. To keep the mapping one to one, those copies
// are doubled if the text before them could be a raw token. An odd number of copies then means a raw token.
const rawMark = "=xRAW"

// cutMarks removes all copies of rawMark from the end of a segment and counts them, if the text before them could be a raw token.
func cutMarks(segment string) (text string, marks int) {
	text = segment
	for strings.HasSuffix(text, rawMark) {
		text, marks = text[:len(text)-len(rawMark)], marks+1
	}
	if marks == 0 || !raw(text) {
		return segment, 0
	}
	return text, marks
}

// raw reports whether text is a raw token: it has a byte that some KeyValue clients reject, but is valid in a subject as it is.
func raw(text string) bool {
	for i := range len(text) {
		if !plain(text[i]) {
			return !strings.ContainsAny(text, " \t\r\n")
		}
	}
	return false
}

// appendSegment appends the stored form of a token. It returns false if the token is not valid in a subject.
func appendSegment(b []byte, token string) ([]byte, bool) {
	start, marks := len(b), 0
	if raw(token) {
		b, marks = append(b, strings.ReplaceAll(token, "/", ".")...), 1
	} else {
		var ok bool
		b, ok = appendUnescaped(b, token)
		if !ok {
			return nil, false
		}
	}
	if strings.HasSuffix(token, rawMark) {
		_, own := cutMarks(string(b[start:]))
		marks += own
	}
	return append(b, strings.Repeat(rawMark, marks)...), true
}

// appendToken is the inverse of appendSegment.
func appendToken(b []byte, segment string) []byte {
	text, marks := cutMarks(segment)
	text = segment[:len(text)+marks/2*len(rawMark)]
	if marks%2 == 1 {
		return append(b, strings.ReplaceAll(text, ".", "/")...)
	}
	return appendEscaped(b, text)
}
