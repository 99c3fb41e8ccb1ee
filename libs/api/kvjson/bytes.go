package kvjson

import (
	"bytes"
	"encoding/base64"
	"slices"
	"unicode/utf8"
)

// inBase64 is the suffix of a field's name where its value is in base64.
const inBase64 = "_base64"

// base64Strict refuses set bits after the last byte.
var base64Strict = base64.StdEncoding.Strict()

// bytes reads the value of the current field: text, or base64 if the name says so.
func (r *reader) bytes() []byte {
	text := r.textAs(`it in quotes, with \" for each quote in it`)
	if r.err != nil {
		return nil
	}
	if !r.in.base64 {
		return slices.Clone(text)
	}
	b := make([]byte, base64Strict.DecodedLen(len(text)))
	n, err := base64Strict.Decode(b, text)
	if err != nil || bytes.ContainsAny(text, "\r\n") {
		r.fail("want standard base64 with padding")
	}
	return b[:n]
}

// bytes writes a field: text under its name, or base64 under its other name.
func (w *writer) bytes(name string, v []byte) {
	if isText(v) {
		w.name(name)
		w.b = appendText(w.b, v)
		return
	}
	w.name(name + inBase64)
	w.b = append(base64Strict.AppendEncode(append(w.b, '"'), v), '"')
}

// longText is the length above which a value that is mostly control characters is
// written in base64: as text each of them takes six bytes, and one value more than a
// message.
const longText = 64 << 10

// isText tells whether a key or value is written as text.
func isText(v []byte) bool {
	return utf8.Valid(v) && (len(v) <= longText || textBytes(v) <= 2*len(v))
}
