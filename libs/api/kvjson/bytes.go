package kvjson

import (
	"bytes"
	"encoding/base64"
	"slices"
	"unicode/utf8"
)

// inBase64 is appended to a field's name if its value is in base64.
const inBase64 = "_base64"

// base64Strict refuses input whose trailing padding bits are not zero.
var base64Strict = base64.StdEncoding.Strict()

// bytes reads the value of the current field: as text, or as base64 if the field's name ends with inBase64.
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

// bytes writes a field as text if possible. Otherwise it writes base64, and appends inBase64 to the name.
func (w *writer) bytes(name string, v []byte) {
	if isText(v) {
		w.name(name)
		w.b = appendText(w.b, v)
		return
	}
	w.name(name + inBase64)
	w.b = append(base64Strict.AppendEncode(append(w.b, '"'), v), '"')
}

// longText is the length above which a value with many control characters is written in base64. In a JSON string, each control
// character takes up to six bytes, so a single value could exceed the size limit of a message.
const longText = 64 << 10

// isText tells whether a key or value is written as text.
func isText(v []byte) bool {
	return utf8.Valid(v) && (len(v) <= longText || textBytes(v) <= 2*len(v))
}
