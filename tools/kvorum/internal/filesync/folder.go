package filesync

import (
	"fmt"
	"path"
	"strings"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// Contains reports whether name is the template's output, or is below it.
func (t Template) Contains(name string) bool {
	return t.Name == "." || strings.HasPrefix(name+"/", t.Name+"/")
}

// renderFolder returns the files of a template whose output is a directory, and the deletes of those that it no longer has. It
// creates that directory.
func (s *Syncer) renderFolder(t Template, next keyset.Set) (files []file, err error) {
	rendered, err := t.RenderFiles(next)
	if err != nil {
		return nil, err
	}
	if len(rendered) == 0 && !s.AllowEmpty {
		return nil, fmt.Errorf("%q would have no files (--allow-empty accepts that)", t.Name+"/")
	}
	// The directory is not in the journal, so it outlasts its last file. A program that is told to read it may fail without it.
	if _, info, err := keyfile.InspectFile(s.dir.root, t.Name); err == nil && info == nil {
		if err := s.Attributes.MkdirAll(s.dir.root, t.Name); err != nil {
			return nil, err
		}
	}
	names := map[string]bool{}
	for _, f := range rendered {
		if keyfile.CheckFileName("", f.Name) != nil { // the name may come from a key
			return nil, fmt.Errorf("the template for %q has the invalid file name %.300q", t.Name+"/", f.Name)
		}
		at := path.Join(t.Name, f.Name)
		if names[at] {
			return nil, fmt.Errorf("the template begins %q twice", at)
		}
		names[at], files = true, append(files, file{name: at, data: f.Data})
	}
	for _, f := range files {
		for parent := range keyfile.ParentDirs(f.name) {
			if names[parent] {
				return nil, fmt.Errorf("%q cannot be both a file and the directory of %q", parent, f.name)
			}
		}
	}
	for n := range s.dir.journal.files {
		if t.Contains(string(n)) && !names[string(n)] {
			files = append(files, file{name: string(n), delete: true})
		}
	}
	return files, nil
}
