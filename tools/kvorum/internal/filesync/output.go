package filesync

import (
	"bytes"
	"fmt"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
)

// output returns the files to write or delete for the keys next. It renders all templates. Without templates, it returns only the
// changes since s.installed, or all files if that is nil.
func (s *Syncer) output(next keyset.Set) ([]file, error) {
	for _, prefix := range s.Prefixes() {
		if !keyset.Has(next, prefix) && !s.AllowEmpty {
			return nil, fmt.Errorf("there are no keys below %q (--allow-empty accepts that)", prefix)
		}
	}
	if len(s.Templates) > 0 {
		return s.render(next)
	}
	return s.mirror(next.(*client.Snapshot)) // without templates there is one prefix
}

func (s *Syncer) render(next keyset.Set) (files []file, err error) {
	for _, t := range s.Templates {
		rendered, err := s.renderOne(t, next)
		if err != nil {
			return nil, err
		}
		files = append(files, rendered...)
	}
	for _, f := range files {
		if !f.delete && len(bytes.TrimSpace(f.data)) == 0 && !s.AllowEmpty {
			return nil, fmt.Errorf("%q would be empty (--allow-empty accepts that)", f.name)
		}
	}
	return files, nil
}

func (s *Syncer) renderOne(t Template, next keyset.Set) ([]file, error) {
	if t.Folder {
		return s.renderFolder(t, next)
	}
	data, err := t.Render(next)
	return []file{{name: t.Name, data: data, permanent: true}}, err
}

func (s *Syncer) mirror(next *client.Snapshot) (files []file, err error) {
	since, ok := s.installed.(*client.Snapshot)
	if !ok {
		since = &client.Snapshot{}
		for n := range s.dir.journal.files {
			if _, found := next.Get(s.Prefix + string(n)); !found {
				files = append(files, file{name: string(n), delete: true})
			}
		}
	}
	for e := range next.Changes(since) {
		f := file{name: e.KV.Key[len(s.Prefix):], data: e.KV.Value, delete: e.Delete}
		if !e.Delete {
			if err := s.checkKey(next, f.name); err != nil {
				return nil, err
			}
		}
		files = append(files, f)
	}
	return files, nil
}

func (s *Syncer) checkKey(keys *client.Snapshot, name string) error {
	if err := keyfile.CheckFileName(s.Prefix, name); err != nil {
		return err
	}
	for below := range keys.List(s.Prefix + name + "/") {
		return keyfile.ErrFileAndDirectory(s.Prefix+name, below.Key)
	}
	for parent := range keyfile.ParentDirs(name) {
		if _, found := keys.Get(s.Prefix + parent); found {
			return keyfile.ErrFileAndDirectory(s.Prefix+parent, s.Prefix+name)
		}
	}
	return nil
}
