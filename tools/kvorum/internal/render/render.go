// Package render renders Go templates from the keys of one revision. A missing key, a missing
// JSON field and null are errors, never text in the output.
package render

import (
	"bytes"
	"errors"
	"fmt"
	"text/template"
	"text/template/parse"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// maxOutputBytes bounds what one template renders.
const maxOutputBytes = 64 << 20

var errTooLarge = fmt.Errorf("the output of a template has more than %d bytes", maxOutputBytes)

// Template is a parsed template. It is not safe for concurrent use.
type Template struct {
	parsed *template.Template
	keys   *keys
	folder *folder // nil except during RenderFiles
}

// Parse parses a template. name appears in error messages.
func Parse(name, text string, scope Scope) (*Template, error) {
	t := &Template{keys: &keys{Scope: scope}}
	parsed, err := template.New(name).Option("missingkey=error").
		Funcs(t.keys.functions()).Funcs(textFunctions()).Funcs(comparisons()).Funcs(template.FuncMap{"file": t.startFile}).Parse(text)
	if err != nil {
		return nil, err
	}
	for _, defined := range parsed.Templates() {
		guard(defined.Root)
	}
	t.parsed = parsed
	return t, nil
}

// Render renders the template.
func (t *Template) Render(s keyset.Set) ([]byte, error) {
	t.keys.set = s
	return Execute(t.parsed)
}

// Execute renders any template without data, and bounds its output.
func Execute(t *template.Template) ([]byte, error) {
	var out output
	if err := t.Execute(&out, nil); err != nil {
		return nil, err
	}
	return out.data.Bytes(), nil
}

type output struct{ data bytes.Buffer }

func (o *output) Write(p []byte) (int, error) {
	if o.data.Len()+len(p) > maxOutputBytes {
		return 0, errTooLarge
	}
	return o.data.Write(p)
}

// guard rewrites a parsed template so that every printed value passes through notNull. Otherwise text/template would print nil as
// "<no value>".
func guard(list *parse.ListNode) {
	if list == nil {
		return
	}
	for _, n := range list.Nodes {
		switch n := n.(type) {
		case *parse.ActionNode:
			if len(n.Pipe.Decl) == 0 {
				call := parse.NewIdentifier("notNull").SetPos(n.Pos)
				n.Pipe.Cmds = append(n.Pipe.Cmds, &parse.CommandNode{NodeType: parse.NodeCommand, Pos: n.Pos, Args: []parse.Node{call}})
			}
		default:
			if b, isBlock := branchOf(n); isBlock {
				guard(b.List)
				guard(b.ElseList)
			}
		}
	}
}

var errNull = errors.New("the value is null or missing: give it a default")

func notNull(v any) (any, error) {
	if v == nil {
		return nil, errNull
	}
	return v, nil
}
