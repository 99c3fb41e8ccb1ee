package syntax

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"
)

const (
	// MaxTOMLItems limits the number of keys, tables and arrays in a TOML value, because the library's parsing time is quadratic
	// in that number. The syntax of larger values is not checked.
	MaxTOMLItems = 30_000
	// maxSearchBytes bounds the text in which firstFailingLine searches.
	maxSearchBytes = 128 << 10
)

// checkJSON accepts what json.Valid accepts. It uses version 2 of the package, whose errors have the offset at which the mistake begins.
func checkJSON(value []byte) *Error {
	err := json.Unmarshal(value, new(ignoredJSON), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok {
		return nil
	}
	offset, reason := int(syntax.ByteOffset), syntax.Err.Error()
	if syntax.Err == io.ErrUnexpectedEOF { // point at the last character, so that a final line break begins no further line
		_, size := utf8.DecodeLastRune(value)
		offset, reason = len(value)-size, "unexpected end of JSON input"
	}
	before := value[:offset]
	return &Error{
		Format: JSON, Reason: reason,
		Line: 1 + bytes.Count(before, []byte("\n")), Column: 1 + utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]),
	}
}

// ignoredJSON makes json.Unmarshal check the syntax without copying the text.
type ignoredJSON struct{}

func (*ignoredJSON) UnmarshalJSON([]byte) error { return nil }

// TOMLItems returns an upper bound of the keys, tables and arrays of a text.
func TOMLItems(text []byte) int {
	return bytes.Count(text, []byte("=")) + bytes.Count(text, []byte("["))
}

func parseTOML(text []byte) (top map[string]any, err error) {
	// Each dot of a key opens a table too, which the library compares with every later key.
	if TOMLItems(text)+bytes.Count(text, []byte(".")) <= MaxTOMLItems {
		err = toml.Unmarshal(bytes.TrimPrefix(text, []byte("\ufeff")), &top)
	}
	return top, err
}

func isTOMLDocument(value []byte) bool {
	top, err := parseTOML(value)
	return err == nil && len(top) > 0
}

func checkTOML(value []byte) *Error {
	_, err := parseTOML(value)
	if err == nil {
		return nil
	}
	// The library's message quotes keys verbatim, so shorten it and escape any control characters.
	reason := fmt.Sprintf("%.200s", strings.TrimPrefix(err.Error(), "toml: "))
	if strings.ContainsFunc(reason, unicode.IsControl) {
		reason = strconv.Quote(reason)
	}
	e := &Error{Format: TOML, Reason: reason}
	if syntax, ok := errors.AsType[*toml.DecodeError](err); ok {
		e.Line, e.Column = syntax.Position()
	}
	return e
}

// yamlDocuments calls visit with the top node of each document, and returns the first error.
func yamlDocuments(text []byte, visit func(*yaml.Node)) error {
	// The library omits the line number from an error in the first line, so prepend an empty line.
	in := yaml.NewDecoder(io.MultiReader(strings.NewReader("\n"), bytes.NewReader(bytes.TrimPrefix(text, []byte("\ufeff")))))
	for {
		var document yaml.Node
		if err := in.Decode(&document); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		visit(document.Content[0])
	}
}

func parseYAML(text []byte) error { return yamlDocuments(text, func(*yaml.Node) {}) }

// isYAMLDocument reports whether a value is valid, and has a map or list in block style.
func isYAMLDocument(value []byte) bool {
	block := false
	err := yamlDocuments(value, func(top *yaml.Node) {
		block = block || (len(top.Content) > 0 && top.Style&yaml.FlowStyle == 0)
	})
	return err == nil && block
}

func checkYAML(value []byte) *Error {
	var duplicate *Error
	err := yamlDocuments(value, func(top *yaml.Node) {
		if duplicate == nil {
			duplicate = duplicateKey(top)
		}
	})
	if err != nil {
		return locateYAML(value, err)
	}
	return duplicate
}

// duplicateKey finds a key that a map has twice. It does not follow aliases, and the library
// bounds the depth.
func duplicateKey(n *yaml.Node) *Error {
	lines := map[string]int{}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && child.Kind == yaml.ScalarNode && child.ShortTag() != "!!merge" {
			name, line := child.ShortTag()+child.Value, child.Line-1 // yamlDocuments has added a line
			if lines[name] != 0 {
				return &Error{Format: YAML, Line: line, Reason: fmt.Sprintf("%.100q is already defined on line %d", child.Value, lines[name])}
			}
			lines[name] = line
		}
		if err := duplicateKey(child); err != nil {
			return err
		}
	}
	return nil
}

// LocateYAML returns the first error that keeps a text from being parsed, with its line. It returns nil if the text has no such
// error, or is too large for the repeated parsing that finds the line.
func LocateYAML(text []byte) *Error {
	if len(text) > maxSearchBytes {
		return nil
	}
	if err := parseYAML(text); err != nil {
		return locateYAML(text, err)
	}
	return nil
}

var yamlMessage = regexp.MustCompile(`(?s)^(?:yaml: )?(?:line (\d+): )?(.*)$`)

// locateYAML finds the line of an error that parseYAML has returned. The library reports the line at which the enclosing map or
// list begins, which can be far from the mistake. So the library's line is used only for texts that are too large for
// firstFailingLine.
func locateYAML(text []byte, err error) *Error {
	parts := yamlMessage.FindStringSubmatch(err.Error())
	e := &Error{Format: YAML, Reason: fmt.Sprintf("%.200s", parts[2])}
	if len(text) <= maxSearchBytes {
		lines := slices.Collect(bytes.Lines(text))
		e.Line = firstFailingLine(lines, err)
		e.Reason += invisibleCause(lines[:e.Line])
	} else {
		e.Line, _ = strconv.Atoi(parts[1]) // 0 if the message has none
	}
	return e
}

// firstFailingLine returns the smallest number of leading lines whose parsing fails with the same error as the whole text.
func firstFailingLine(lines [][]byte, whole error) int {
	return 1 + sort.Search(len(lines)-1, func(last int) bool {
		err := parseYAML(bytes.Join(lines[:last+1], nil))
		return err != nil && err.Error() == whole.Error()
	})
}

// invisibleCause returns a hint if one of the last two lines has a tab or a no-break space, which look like spaces. The last line
// has the error. The line before it matters because a key that is followed by a no-break space is parsed as plain text, and only
// the next line fails.
func invisibleCause(lines [][]byte) string {
	for i := max(len(lines)-2, 0); i < len(lines); i++ {
		switch {
		case bytes.HasPrefix(bytes.TrimLeft(lines[i], " "), []byte("\t")):
			return fmt.Sprintf(" (line %d is indented with a tab, but YAML needs spaces)", i+1)
		case bytes.ContainsRune(lines[i], '\u00a0'):
			return fmt.Sprintf(" (line %d has a no-break space)", i+1)
		}
	}
	return ""
}
