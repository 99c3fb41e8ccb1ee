package console

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// The forms in which a value is shown.
const (
	formText = "text"
	formJSON = "JSON"
	formYAML = "YAML"
	formHex  = "hex"
)

// displayValue is a value as a page shows it.
type displayValue struct {
	Form  string // what it is
	Text  string
	Wrong string // why it is not what it seems to be meant as
	Cut   bool   // there is more
}

// show detects a value's format. The key may hint at it.
func show(key string, value []byte) displayValue {
	if !isText(value) {
		return displayValue{Form: formHex, Text: hex.Dump(value[:min(len(value), hexBytesMax)]), Cut: len(value) > hexBytesMax}
	}
	s := displayValue{Form: formText, Text: string(value)}
	name := strings.ToLower(key)
	trimmed := bytes.TrimSpace(value)
	switch {
	case strings.HasSuffix(name, ".json") || bytes.HasPrefix(trimmed, []byte("{")) || bytes.HasPrefix(trimmed, []byte("[")):
		var b bytes.Buffer
		err := json.Indent(&b, trimmed, "", "  ")
		if err == nil {
			return displayValue{Form: formJSON, Text: b.String()}
		}
		s.Wrong = "Invalid JSON: " + whereJSON(value, err)
		if yaml.Unmarshal(value, new(yaml.Node)) == nil { // [section] begins other formats, and {a: b} is YAML
			s.Wrong = ""
		}
		if strings.HasSuffix(name, ".json") {
			s.Wrong = "Invalid JSON: " + whereJSON(value, err)
		}
	case strings.HasSuffix(name, ".yaml"), strings.HasSuffix(name, ".yml"):
		if s.Form = formYAML; len(trimmed) > 0 {
			if err := yaml.Unmarshal(value, new(yaml.Node)); err != nil {
				s.Form, s.Wrong = formText, "Invalid YAML: "+strings.TrimPrefix(err.Error(), "yaml: ")
			}
		}
	case bytes.Contains(trimmed, []byte("\n")):
		var node yaml.Node
		if yaml.Unmarshal(value, &node) == nil && len(node.Content) == 1 && node.Content[0].Kind != yaml.ScalarNode {
			s.Form = formYAML
		}
	}
	return s
}

var (
	// compoundJSON begins the JSON values that are worth a warning: a number may well become a word.
	compoundJSON = regexp.MustCompile(`^\s*[{\["]`)
	// likeJSON begins values that are hardly meant as anything else.
	likeJSON = regexp.MustCompile(`^[\s\[]*[{\[]\s*"`)
)

// syntaxError says why a value that replaces another is not in the format that it is meant to have.
func syntaxError(key string, before, value []byte) string {
	if wrong := show(key, value).Wrong; wrong != "" {
		return wrong
	}
	switch path.Ext(strings.ToLower(key)) {
	case ".yaml", ".yml":
		return ""
	case ".json":
		return invalidJSON(value)
	}
	if compoundJSON.Match(before) && json.Valid(before) || likeJSON.Match(value) {
		return invalidJSON(value)
	}
	return ""
}

// invalidJSON says why a value is not JSON; "" if it is.
func invalidJSON(value []byte) string {
	if json.Valid(value) {
		return ""
	}
	return "Invalid JSON: " + whereJSON(value, json.Unmarshal(bytes.TrimLeft(value, " \t\r\n"), new(json.RawMessage)))
}

// whereJSON says what is wrong, and in which line.
func whereJSON(value []byte, err error) string {
	var syntax *json.SyntaxError
	if !errors.As(err, &syntax) {
		return err.Error()
	}
	// The offset is in the trimmed value.
	start := len(value) - len(bytes.TrimLeftFunc(value, unicode.IsSpace))
	before := value[:min(len(value), start+int(syntax.Offset))]
	line := 1 + bytes.Count(before, []byte("\n"))
	column := len(before) - (bytes.LastIndexByte(before, '\n') + 1)
	return fmt.Sprintf("%v at line %d, column %d", err, line, max(column, 1))
}

// isText reports whether a value survives a form field: browsers normalize line endings, and drop other
// control characters.
func isText(value []byte) bool {
	if !utf8.Valid(value) {
		return false
	}
	ends := bytes.Count(value, []byte("\r\n"))
	if ends > 0 && ends != bytes.Count(value, []byte("\n")) || ends != bytes.Count(value, []byte("\r")) {
		return false
	}
	return !bytes.ContainsFunc(value, func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\r\n", r) })
}

// preview is the beginning of a value, in a line.
type preview struct {
	Text string
	Form string // hex, for what is no text; "" otherwise
}

func previewOf(value []byte) preview {
	begin := value[:min(len(value), 4*previewRunes)]
	if !isText(value) {
		return preview{fmt.Sprintf("% x", begin[:min(len(begin), 24)]), formHex}
	}
	line := []rune(strings.Join(strings.Fields(strings.ToValidUTF8(string(begin), "")), " "))
	if len(line) > previewRunes {
		return preview{Text: string(line[:previewRunes]) + "…"}
	}
	return preview{Text: string(line)}
}
