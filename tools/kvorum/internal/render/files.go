package render

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"text/template/parse"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// maxFiles bounds the files of one template.
const maxFiles = 100_000

// File is one of the files that a template renders.
type File struct {
	Name string
	Data []byte
}

// folder is the output of a template that calls the function file.
type folder struct {
	output
	files     []File
	offsets   []int // where each file begins in the output
	nameBytes int
}

// startFile is the template function file.
func (t *Template) startFile(name string) (string, error) {
	f := t.folder
	if f == nil {
		return "", errors.New("this template has one file: for several, end its DEST with /")
	}
	if f.nameBytes += len(name); f.nameBytes > maxOutputBytes {
		return "", errTooLarge
	}
	if len(f.files) == maxFiles {
		return "", fmt.Errorf("a template has more than %d files", maxFiles)
	}
	f.files, f.offsets = append(f.files, File{Name: name}), append(f.offsets, f.data.Len())
	return "", nil
}

// RenderFiles renders a template in which each call of the function file begins another file. The line break after that call is
// left out, and so is the template's finalBreak. The names are not checked.
func (t *Template) RenderFiles(s keyset.Set) ([]File, error) {
	f := &folder{}
	t.keys.set, t.folder = s, f
	defer func() { t.folder = nil }()
	if err := t.parsed.Execute(f, nil); err != nil {
		return nil, err
	}
	rest := bytes.TrimSuffix(f.data.Bytes(), t.finalBreak())
	for i, offset := range slices.Backward(f.offsets) {
		data, cut := bytes.CutPrefix(rest[offset:], []byte("\n"))
		if !cut {
			data = bytes.TrimPrefix(data, []byte("\r\n"))
		}
		f.files[i].Data, rest = data, rest[:offset]
	}
	if len(bytes.TrimSpace(rest)) > 0 {
		return nil, fmt.Errorf(`%s has text outside a file: begin each file with {{file "NAME"}}, or remove the final / of DEST`, t.parsed.Name())
	}
	return f.files, nil
}

// finalBreak returns the line break that ends the template, if it follows the {{end}} of a block that begins files. It would
// otherwise go into whichever file comes last.
func (t *Template) finalBreak() []byte {
	if t.parsed.Tree == nil || len(t.parsed.Root.Nodes) < 2 {
		return nil
	}
	last := t.parsed.Root.Nodes[len(t.parsed.Root.Nodes)-2:]
	text, isText := last[1].(*parse.TextNode)
	if _, isBlock := branchOf(last[0]); !isBlock || !isText || !mayBeginFile(last[0]) {
		return nil
	}
	if lineBreak := string(text.Text); lineBreak != "\n" && lineBreak != "\r\n" {
		return nil
	}
	return text.Text
}

func branchOf(n parse.Node) (*parse.BranchNode, bool) {
	switch n := n.(type) {
	case *parse.IfNode:
		return &n.BranchNode, true
	case *parse.RangeNode:
		return &n.BranchNode, true
	case *parse.WithNode:
		return &n.BranchNode, true
	}
	return nil, false
}

// mayBeginFile reports whether a node contains a call of the function file, or of another template.
func mayBeginFile(n parse.Node) bool {
	switch n := n.(type) {
	case *parse.ListNode:
		return n != nil && slices.ContainsFunc(n.Nodes, mayBeginFile)
	case *parse.ActionNode:
		return slices.ContainsFunc(n.Pipe.Cmds, func(c *parse.CommandNode) bool { return c.Args[0].String() == "file" })
	case *parse.TemplateNode:
		return true
	}
	b, isBlock := branchOf(n)
	return isBlock && (mayBeginFile(b.List) || mayBeginFile(b.ElseList))
}
