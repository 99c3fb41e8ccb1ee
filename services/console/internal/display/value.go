package display

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/kvorum/kvorum/internal/input/syntax"
)

// The forms in which a value is shown: hex, or the name of a syntax.Format.
const (
	formText = string(syntax.Text)
	FormJSON = string(syntax.JSON)
	formHex  = "hex"
)

// Value is a value as a page shows it.
type Value struct {
	Form string
	Text string
	Cut  bool // Text shows only the beginning of the value

	key   string
	value []byte
}

// Show formats JSON, and shows binary data in hex.
func Show(key string, value []byte) Value {
	if !IsText(value) {
		return Value{Form: formHex, Text: hex.Dump(value[:min(len(value), hexBytesMax)]), Cut: len(value) > hexBytesMax}
	}
	s := Value{Form: formText, Text: string(value), key: key, value: value}
	trimmed := bytes.TrimSpace(value)
	maybeJSON := syntax.Named(key) == syntax.JSON || bytes.IndexAny(trimmed, "{[") == 0
	var indented bytes.Buffer
	if maybeJSON && isIndentable(trimmed) && json.Indent(&indented, trimmed, "", "  ") == nil {
		s.Form, s.Text = FormJSON, indented.String()
	}
	return s
}

// isIndentable reports whether the spaces that indenting a JSON value would add stay in proportion to the value's size. Their
// number is the product of lines and depth, so a value of one megabyte could need gigabytes.
func isIndentable(value []byte) bool {
	var depth, spaces int64
	quoted := false
	for i := 0; i < len(value); i++ {
		switch c := value[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
			spaces += 4 * depth // for its first and its last line
		case c == '}' || c == ']':
			depth--
		case c == ',':
			spaces += 2 * depth
		}
		if spaces > indentRatioMax*int64(len(value)) {
			return false
		}
	}
	return true
}

// View is a Value with the syntax check and highlighting that only a key's own page shows. Both need a parser, which is too slow
// to run for each side of each diff.
type View struct {
	Value
	Wrong string           // the syntax error, if the value is invalid in its expected format
	Lines [][]syntax.Token // nil if it is binary or too large
	Copy  string           // the stored text in base64, since HTML does not keep every character
}

// View validates and highlights the value.
func (s Value) View() View {
	view := View{Value: s}
	if s.Form == formHex {
		return view
	}
	view.Copy = base64.StdEncoding.EncodeToString(s.value)
	format := syntax.JSON
	if s.Form != FormJSON {
		format = syntax.Detect(s.key, s.value)
		view.Form, view.Wrong = string(format), InvalidValue(syntax.CheckStored(s.key, s.value))
	}
	if len(s.Text) <= highlightBytesMax && strings.Count(s.Text, "\n") <= highlightLinesMax {
		view.Lines = syntax.Highlight(format, s.Text)
	}
	return view
}

// InvalidValue formats a syntax error as a sentence. It returns "" if err is nil.
func InvalidValue(err *syntax.Error) string {
	if err == nil {
		return ""
	}
	return "Invalid " + err.Detail()
}

// IsText reports whether a value can pass through a form field unchanged. Browsers normalize line endings, and drop other control
// characters.
func IsText(value []byte) bool {
	if !utf8.Valid(value) {
		return false
	}
	ends := bytes.Count(value, []byte("\r\n"))
	if (ends > 0 && ends != bytes.Count(value, []byte("\n"))) || ends != bytes.Count(value, []byte("\r")) {
		return false
	}
	return !bytes.ContainsFunc(value, func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\r\n", r) })
}

// Preview is the beginning of a value, on one line.
type Preview struct {
	Text string
	Form string // "hex" for a binary value, and otherwise ""
}

// PreviewOf returns the beginning of a value as one line.
func PreviewOf(value []byte) Preview {
	begin := value[:min(len(value), 4*previewRunes)]
	if !IsText(value) {
		return Preview{fmt.Sprintf("% x", begin[:min(len(begin), 24)]), formHex}
	}
	line := []rune(strings.Join(strings.Fields(strings.ToValidUTF8(string(begin), "")), " "))
	if len(line) > previewRunes {
		return Preview{Text: string(line[:previewRunes]) + "…"}
	}
	return Preview{Text: string(line)}
}
