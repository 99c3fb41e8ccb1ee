package keyfile

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"regexp"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// yamlPieceKeys is the number of keys that are encoded and checked at once. The library needs about 3 KB for each.
const yamlPieceKeys = 500

// encodeYAML writes multi-line values as literal blocks. The encoder writes some of those incorrectly, such as values that begin
// with a tab. So encodeYAML parses its own output, and uses double quotes instead if the result differs, or if the file exceeds the
// limits of Parse. The output does not depend on pieceKeys.
func encodeYAML(tree []member, entries []Entry, style Style, pieceKeys int) ([]byte, error) {
	e := yamlEncoder{tree: tree, entries: entries, style: style, pieceKeys: pieceKeys, multiline: yaml.LiteralStyle}
	size := 0
	for _, entry := range entries {
		size += len(entry.Key) + len(entry.Value)
	}
	if len(entries) <= maxKeys && size <= MaxBytes {
		if text, err := e.encode(); !errors.Is(err, errMisread) {
			return text, err
		}
	}
	e.multiline = yaml.DoubleQuotedStyle
	return e.encode()
}

var errMisread = errors.New("the YAML is not read back as it was written")

// yamlEncoder writes a document in pieces, because the library holds all nodes and events of a document in memory.
//
// The text of a key depends on the key before it, with which it can share maps. So a piece is encoded after that key, which gets
// an empty value, and whose text is then removed.
type yamlEncoder struct {
	tree      []member
	entries   []Entry
	style     Style
	pieceKeys int
	multiline yaml.Style
}

// encode returns the document. With literal blocks, it fails with errMisread unless each piece is read back unchanged.
func (e *yamlEncoder) encode() (text []byte, err error) {
	for from := 0; from == 0 || from < len(e.entries); from += e.pieceKeys {
		to := min(from+e.pieceKeys, len(e.entries))
		before, piece, err := e.piece(from, to, false)
		if err == nil && e.multiline == yaml.LiteralStyle {
			err = e.check(from, to, slices.Concat(before, piece))
		}
		if err != nil {
			return nil, err
		}
		text = append(text, piece...)
	}
	return text, nil
}

// piece returns the text of the entries in [from, to), with empty values if blank is set. before is the text that makes it a
// document: that of the previous entry with an empty value.
func (e *yamlEncoder) piece(from, to int, blank bool) (before, piece []byte, err error) {
	previous := max(from-1, 0)
	if from > 0 {
		if before, err = marshalYAML(e.mapping(e.tree, previous, from, from, 1)); err != nil {
			return nil, nil, err
		}
	}
	valuesFrom := from
	if blank {
		valuesFrom = to
	}
	text, err := marshalYAML(e.mapping(e.tree, previous, valuesFrom, to, 1))
	if err != nil {
		return nil, nil, err
	}
	return before, text[len(before):], nil
}

// check parses the document of the entries in [from, to). It adds the next key, which ends a block as it does in the whole file.
func (e *yamlEncoder) check(from, to int, text []byte) error {
	var want []Entry
	if from > 0 {
		want = append(want, Entry{Key: e.entries[from-1].Key})
	}
	want = append(want, e.entries[from:to]...)
	if to < len(e.entries) {
		_, next, err := e.piece(to, to+1, true)
		if err != nil {
			return err
		}
		text, want = append(text, next...), append(want, Entry{Key: e.entries[to].Key})
	}
	if read, _, err := parse(File{Format: YAML, Data: text, EscapeSlashes: e.style.EscapeSlashes}); err != nil || !slices.EqualFunc(read, want, sameEntry) {
		return errMisread
	}
	return nil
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

// mapping returns the node of the members that have entries in [from, to). The entries before valuesFrom get an empty value.
func (e *yamlEncoder) mapping(members []member, from, valuesFrom, to, depth int) *yaml.Node {
	n := &yaml.Node{Kind: yaml.MappingNode}
	start := max(sort.Search(len(members), func(i int) bool { return members[i].first > from })-1, 0)
	for _, m := range members[start:] {
		if m.first >= to {
			break
		} else if m.first < valuesFrom {
			m.value = nil
		}
		name := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: m.name}
		if !isPlain(m.name) {
			name.Style = yaml.DoubleQuotedStyle
		}
		value := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: string(m.value), Style: yaml.DoubleQuotedStyle}
		switch {
		case m.members != nil:
			value = e.mapping(m.members, from, valuesFrom, to, depth+1)
		case e.style.Typed && hasType(m.value) && depth+jsonDepth(m.value) <= maxDepth:
			value = cmp.Or(typedNode(m.value), value)
		case !utf8.Valid(m.value):
			value = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!binary", Value: base64.StdEncoding.EncodeToString(m.value)}
		case bytes.Contains(m.value, []byte("\n")):
			value.Style = e.multiline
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
