package keyfile

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// encodeYAML writes multi-line values as literal blocks. The encoder writes some of those incorrectly, such as values that begin
// with a tab. So encodeYAML parses its own output, and uses double quotes instead if the result differs.
func encodeYAML(tree []member, entries []Entry, style Style) ([]byte, error) {
	text, err := marshalYAML(yamlMap(tree, yaml.LiteralStyle, style.Typed, 1))
	if err != nil {
		return nil, err
	}
	if read, _, err := parse(File{Format: YAML, Data: text, EscapeSlashes: style.EscapeSlashes}); err == nil && slices.EqualFunc(read, entries, sameEntry) {
		return text, nil
	}
	return marshalYAML(yamlMap(tree, yaml.DoubleQuotedStyle, style.Typed, 1))
}

func marshalYAML(n *yaml.Node) ([]byte, error) {
	var out bytes.Buffer
	e := yaml.NewEncoder(&out)
	e.SetIndent(2)
	err := errors.Join(e.Encode(n), e.Close())
	return out.Bytes(), err
}

func sameEntry(a, b Entry) bool { return a.Key == b.Key && bytes.Equal(a.Value, b.Value) }

var (
	// plainName matches the names that may need no quotes. It excludes names that begin with a digit, because YAML readers differ
	// in what they treat as a number or a date.
	plainName = regexp.MustCompile(`^[A-Za-z_][\w./-]*$`)
	// portableNumber matches the numbers of JSON that YAML 1.1 reads as numbers too.
	portableNumber = regexp.MustCompile(`^-?\d+(\.\d+([eE][-+]\d+)?)?$`)
)

// isPlain reports whether a name without quotes is a string in YAML 1.1 and 1.2.
func isPlain(name string) bool {
	_, boolean := booleans[strings.ToLower(name)]
	return plainName.MatchString(name) && !boolean && !strings.EqualFold(name, "null")
}

func yamlMap(members []member, multiline yaml.Style, typed bool, depth int) *yaml.Node {
	n := &yaml.Node{Kind: yaml.MappingNode}
	for _, m := range members {
		name := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: m.name}
		if !isPlain(m.name) {
			name.Style = yaml.DoubleQuotedStyle
		}
		value := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: string(m.value), Style: yaml.DoubleQuotedStyle}
		switch {
		case m.members != nil:
			value = yamlMap(m.members, multiline, typed, depth+1)
		case typed && hasType(m.value) && depth+jsonDepth(m.value) <= maxDepth:
			value = cmp.Or(typedNode(m.value), value)
		case !utf8.Valid(m.value):
			value = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!binary", Value: base64.StdEncoding.EncodeToString(m.value)}
		case bytes.Contains(m.value, []byte("\n")):
			value.Style = multiline
		}
		n.Content = append(n.Content, name, value)
	}
	return n
}

// typedNode returns the node of a value in JSON, or nil if Parse would store that differently.
func typedNode(value []byte) *yaml.Node {
	var document yaml.Node
	if yaml.Unmarshal(value, &document) != nil {
		return nil
	}
	n := document.Content[0]
	useBlockStyle(n)
	text, err := marshalYAML(&yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{{Kind: yaml.ScalarNode, Value: "key"}, n}})
	if err != nil {
		return nil
	}
	if read, _, err := parse(File{Format: YAML, Data: text}); err != nil || len(read) != 1 || !bytes.Equal(read[0].Value, value) {
		return nil
	}
	return n
}

// useBlockStyle makes lists and maps from JSON look like the rest of the file. Strings keep their quotes.
func useBlockStyle(n *yaml.Node) {
	n.Style &^= yaml.FlowStyle
	if n.Tag == "!!float" && !portableNumber.MatchString(n.Value) {
		n.Style = yaml.TaggedStyle
	}
	for i, child := range n.Content {
		useBlockStyle(child)
		if n.Kind == yaml.MappingNode && i%2 == 0 && isPlain(child.Value) {
			child.Style = 0
		}
	}
}
