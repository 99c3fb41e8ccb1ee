package keyfile

import (
	"errors"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kvorum/kvorum/libs/api"
)

// Node is a map, a list or a scalar of a YAML document. For null, Kind is 0.
type Node struct {
	Name     string // the node's name in its parent map
	Place    string // where it was read, for messages
	Kind     yaml.Kind
	Text     string // the text of a scalar
	Quoted   bool   // the scalar is in single or double quotes
	Wrapped  bool   // the scalar has no quotes, and YAML has joined it from several lines
	Children []Node
}

// unwanted matches the parts of the parser's errors that ParseTree removes. Those parts quote a value that begins with ! or *, or
// name a flag of kvorum apply.
var unwanted = regexp.MustCompile(` "!.*"| '.+' referenced|: choose one with --document.*`)

// yamlLineBreak matches what the library counts as the end of a line.
var yamlLineBreak = regexp.MustCompile(`\r\n|[\r\n\x{85}\x{2028}\x{2029}]`)

// ParseTree parses a YAML file into a tree of nodes instead of keys and values, and returns its root. Its errors quote no value.
func ParseTree(name string, data []byte) (Node, error) {
	y := &yamlParser{parser: &parser{name: name}}
	tree, err := y.tree(data)
	if e, ok := errors.AsType[*api.Error](err); ok {
		err = api.Errorf(e.Kind, "%s", unwanted.ReplaceAllString(e.Message, ""))
	}
	return tree, err
}

func (y *yamlParser) tree(data []byte) (Node, error) {
	if err := y.decode(File{Format: YAML, Data: data}); err != nil {
		return Node{}, err
	}
	top, err := y.document(0)
	if top == nil {
		return Node{}, err
	}
	return y.node(pair{line: top.Line, value: top}, 1, yamlLineBreak.Split(string(y.text), -1))
}

// isWrapped reports whether a plain scalar continues after its first line. YAML joins the lines with white space.
func isWrapped(n *yaml.Node, lines []string) bool {
	if n.Style != 0 || !strings.ContainsAny(n.Value, " \n") || n.Line > len(lines) {
		return false
	}
	line := lines[n.Line-1]
	return !strings.Contains(line[min(n.Column-1, len(line)):], n.Value)
}

// node converts a pair. lines are those of the whole file.
func (y *yamlParser) node(p pair, depth int, lines []string) (Node, error) {
	value, err := y.resolve(p.value)
	if err != nil || value.ShortTag() == "!!null" {
		return Node{Name: p.name, Place: y.place(p.line)}, err
	}
	n := Node{Name: p.name, Place: y.place(p.line), Kind: value.Kind, Text: value.Value}
	n.Quoted = value.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0
	n.Wrapped = isWrapped(value, lines)
	var children []pair
	if value.Kind == yaml.MappingNode {
		children, err = y.pairs(value, "", depth)
	} else {
		err = y.checkMap(p.line, "", depth)
		for _, item := range value.Content {
			children = append(children, pair{line: item.Line, value: item})
		}
	}
	n.Children = make([]Node, len(children))
	for i := 0; err == nil && i < len(children); i++ {
		n.Children[i], err = y.node(children[i], depth+1, lines)
	}
	return n, err
}
