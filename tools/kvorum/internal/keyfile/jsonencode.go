package keyfile

import (
	"bytes"
	"encoding/json"
	"strings"
	"unicode/utf8"
)

func encodeJSON(tree []member, typed bool) ([]byte, error) {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	err := e.Encode(jsonObject(tree, typed))
	return out.Bytes(), err
}

func jsonObject(members []member, typed bool) map[string]any {
	object := map[string]any{}
	for _, m := range members {
		switch {
		case m.members != nil:
			object[m.name] = jsonObject(m.members, typed)
		case typed && hasType(m.value):
			object[m.name] = json.RawMessage(m.value)
		case utf8.Valid(m.value):
			object[m.name] = string(m.value)
		default:
			object[m.name] = map[string][]byte{base64Name: m.value}
		}
	}
	return object
}

// hasType reports whether a value is a number, boolean or list exactly as Parse stores one. A list with invalid UTF-8 or
// U+FFFD is not: Encode escapes that character, and Parse keeps the escapes of a list.
func hasType(value []byte) bool {
	var compact bytes.Buffer
	return len(value) > 0 && strings.IndexByte("[tf-0123456789", value[0]) >= 0 && !bytes.ContainsRune(value, utf8.RuneError) &&
		json.Compact(&compact, value) == nil && bytes.Equal(compact.Bytes(), value) && loneSurrogate(value) < 0 &&
		jsonDepth(value) <= maxDepth
}

// jsonDepth returns the deepest nesting of valid JSON.
func jsonDepth(value []byte) (deepest int) {
	in, depth := json.NewDecoder(bytes.NewReader(value)), 0
	in.UseNumber()
	for token, err := in.Token(); err == nil; token, err = in.Token() {
		switch token {
		case json.Delim('['), json.Delim('{'):
			depth++
		case json.Delim(']'), json.Delim('}'):
			depth--
		}
		deepest = max(deepest, depth)
	}
	return deepest
}

// marshalJSON returns compact JSON for a value that always encodes.
func marshalJSON(value any) string {
	var out strings.Builder
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(value)
	return strings.TrimSuffix(out.String(), "\n")
}
