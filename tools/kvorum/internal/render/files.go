package render

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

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
// left out. The names are not checked.
func (t *Template) RenderFiles(s keyset.Set) ([]File, error) {
	f := &folder{}
	t.keys.set, t.folder = s, f
	defer func() { t.folder = nil }()
	if err := t.parsed.Execute(f, nil); err != nil {
		return nil, err
	}
	rest := f.data.Bytes()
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
