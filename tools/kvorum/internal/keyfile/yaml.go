package keyfile

import (
	"bytes"
	"encoding/base64"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kvorum/kvorum/internal/input/syntax"
	"github.com/kvorum/kvorum/libs/api"
)

// yamlParser walks the library's nodes, which keep the original text of scalars. It expands aliases itself, so that it can limit
// the expansion.
type yamlParser struct {
	*parser
	nodes int
}

// document returns the YAML document with the given number, from 1. For 0, it returns the only document, or nil if the file has
// none. Documents that have only comments are not counted.
func (p *parser) document(number int) (top *yaml.Node, err error) {
	text := newHeapBoundReader(bytes.NewReader(p.text))
	count := 0
	for in := yaml.NewDecoder(text); number == 0 || count < number; {
		var document yaml.Node
		if err := in.Decode(&document); err == io.EOF {
			break
		} else if text.full {
			return nil, p.tooLarge(0, maxHeapBytes, "bytes of memory are needed to read it")
		} else if err != nil {
			return nil, p.invalidYAML(err)
		}
		if n := document.Content[0]; n.ShortTag() != "!!null" || n.Value != "" {
			count++
			if count == max(number, 1) {
				top = n
			}
		}
	}
	switch {
	case number == 0 && count > 1:
		return nil, p.errorf(0, "it has %d YAML documents: choose one with --document N, from 1 to %[1]d", count)
	case count < number:
		return nil, p.errorf(0, "there is no YAML document %d: the file has %d", number, count)
	case top != nil && top.Kind != yaml.MappingNode:
		return nil, p.errorf(top.Line, "want a map of keys to values")
	}
	return top, nil
}

// invalidYAML names the line of the mistake if it can be found. The library's error names the
// start of the enclosing map or list.
func (p *parser) invalidYAML(err error) error {
	if located := syntax.LocateYAML(p.text); located != nil {
		return p.errorf(located.Line, "invalid YAML: %s", located.Reason)
	}
	return p.errorf(0, "invalid YAML: %.500s", strings.TrimPrefix(err.Error(), "yaml: "))
}

func (p *parser) parseYAML(document int) error {
	top, err := p.document(document)
	if top == nil {
		return err
	}
	y := &yamlParser{parser: p}
	if top, err = y.resolve(top); err != nil {
		return err
	}
	return y.mapping(top, "", 1)
}

// resolve follows an alias, counts the visit, and refuses tags whose meaning would be lost.
func (y *yamlParser) resolve(n *yaml.Node) (*yaml.Node, error) {
	y.nodes++
	if y.nodes > maxNodes {
		return nil, y.tooLarge(n.Line, maxNodes, "nodes after expanding aliases")
	}
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if len(n.Value) > 2*api.MaxRequestBytes { // twice the limit, so that the largest value fits even in base64
		return nil, y.tooLarge(n.Line, api.MaxRequestBytes, "bytes in a value")
	}
	switch n.ShortTag() {
	case "!!map", "!!seq", "!!str", "!!int", "!!float", "!!bool", "!!timestamp", "!!null", "!!binary", "!!merge":
		return n, nil
	}
	return nil, y.errorf(n.Line, "unsupported tag %q: quote a value that begins with !", n.Tag)
}

// pair is a name in a map, with its resolved value.
type pair struct {
	name  string
	line  int
	value *yaml.Node
}

// pairs returns the members of a map, followed by those that it merges with << and does not override.
func (y *yamlParser) pairs(n *yaml.Node, dir string, depth int) (pairs []pair, err error) {
	if err := y.checkMap(n.Line, dir, depth); err != nil {
		return nil, err
	}
	lines := map[string]int{}
	var merged []*yaml.Node
	for kv := range slices.Chunk(n.Content, 2) {
		name, err := y.resolve(kv[0])
		if err != nil {
			return nil, err
		}
		value, err := y.resolve(kv[1])
		switch first, duplicate := lines[name.Value]; {
		case err != nil:
			return nil, err
		case name.Kind != yaml.ScalarNode:
			return nil, y.errorf(kv[0].Line, "a key must be a scalar: quote a value that begins with {")
		case name.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case name.ShortTag() == "!!merge":
			merged = append(merged, value)
		case duplicate:
			return nil, y.duplicate(kv[0].Line, first, dir+name.Value)
		default:
			lines[name.Value], pairs = kv[0].Line, append(pairs, pair{name.Value, kv[0].Line, value})
		}
	}
	for _, m := range merged {
		if m, err = y.resolve(m); err != nil {
			return nil, err
		} else if m.Kind != yaml.MappingNode {
			return nil, y.errorf(m.Line, "<< can only merge maps")
		}
		inherited, err := y.pairs(m, dir, depth+1)
		if err != nil {
			return nil, err
		}
		for _, p := range inherited {
			if _, overridden := lines[p.name]; !overridden {
				lines[p.name], pairs = p.line, append(pairs, p)
			}
		}
	}
	return pairs, nil
}

func (y *yamlParser) mapping(n *yaml.Node, dir string, depth int) error {
	pairs, err := y.pairs(n, dir, depth)
	if err == nil && len(pairs) == 0 && depth > 1 {
		return y.absent(n.Line, strings.TrimSuffix(dir, "/"))
	}
	for i := 0; err == nil && i < len(pairs); i++ {
		err = y.value(pairs[i], y.key(dir, pairs[i].name), depth)
	}
	return err
}

func (y *yamlParser) value(p pair, key string, depth int) (err error) {
	value := []byte(p.value.Value)
	switch {
	case p.value.Kind == yaml.MappingNode:
		return y.mapping(p.value, key+"/", depth+1)
	case p.value.Kind == yaml.SequenceNode:
		var out bytes.Buffer
		if err := y.writeJSON(&out, p.value, key, depth+1); err != nil {
			return err
		}
		value = out.Bytes()
	case p.value.ShortTag() == "!!null":
		return y.absent(p.line, key)
	case p.value.ShortTag() == "!!binary":
		if value, err = base64.StdEncoding.DecodeString(strings.Join(strings.Fields(p.value.Value), "")); err != nil {
			return y.errorf(p.line, "the value of %q is not base64", key)
		}
	}
	return y.add(p.line, key, value)
}

// writeJSON converts a list and its contents.
func (y *yamlParser) writeJSON(out *bytes.Buffer, n *yaml.Node, key string, depth int) error {
	n, err := y.resolve(n)
	if err != nil {
		return err
	}
	switch {
	case out.Len() > api.MaxRequestBytes:
		return y.valueTooLarge(n.Line, key)
	case n.Kind == yaml.SequenceNode:
		err = y.checkMap(n.Line, key, depth)
		out.WriteByte('[')
		for i := 0; err == nil && i < len(n.Content); i++ {
			out.WriteString(","[:min(i, 1)])
			err = y.writeJSON(out, n.Content[i], key, depth+1)
		}
		out.WriteByte(']')
	case n.Kind == yaml.MappingNode:
		var pairs []pair
		pairs, err = y.pairs(n, key+"/", depth)
		out.WriteByte('{')
		for i := 0; err == nil && i < len(pairs); i++ {
			out.WriteString(","[:min(i, 1)] + marshalJSON(pairs[i].name) + ":")
			err = y.writeJSON(out, pairs[i].value, key, depth+1)
		}
		out.WriteByte('}')
	default:
		out.WriteString(y.scalarJSON(n))
	}
	return err
}
