package filesync

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keydir"
)

// file is a change of the output.
type file struct {
	name      string
	data      []byte
	delete    bool
	permanent bool // sync never deletes it
}

// plan is a commit that was checked against the directory.
type plan struct {
	commit
	data     [][]byte      // of Write
	replaced []fs.FileInfo // by Write; nil for a new file
	kept     []string      // files without a key that sync may not delete
	deleted  map[string]bool
	mkdir    map[name]bool
}

func sumOf(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// plan finds what differs from the directory, and fails for anything that would stop a commit halfway.
func (d *dir) plan(files []file) (*plan, error) {
	p := &plan{commit: commit{Sequence: d.journal.sequence + 1}, deleted: map[string]bool{}, mkdir: map[name]bool{}}
	for _, f := range files {
		if f.delete {
			if err := d.planDelete(p, f.name); err != nil {
				return nil, err
			}
		}
	}
	for _, f := range files {
		if !f.delete {
			if err := d.planWrite(p, f); err != nil {
				return nil, err
			}
		}
	}
	p.Mkdir = slices.Sorted(maps.Keys(p.mkdir))
	return p, nil
}

func (d *dir) planDelete(p *plan, file string) error {
	f := owned{name(file), d.journal.files[name(file)]}
	exists, ours := d.written(f)
	switch {
	case exists && !ours:
		p.kept = append(p.kept, file)
		fallthrough
	case !exists:
		if f.Sum != "" {
			p.Release = append(p.Release, f.Name)
		}
		return nil
	}
	p.Delete, p.deleted[file] = append(p.Delete, f), true
	return d.checkWritable(path.Dir(file))
}

// written reports whether there is a regular file, and whether it has the content that sync wrote.
func (d *dir) written(f owned) (exists, ours bool) {
	at, info, err := keydir.Inspect(d.root, string(f.Name))
	if err != nil || info == nil || at != string(f.Name) || info.IsDir() {
		return false, false
	}
	data, err := d.root.ReadFile(at)
	return true, err == nil && sumOf(data) == f.Sum
}

func (d *dir) planWrite(p *plan, f file) error {
	at, info, err := keydir.Inspect(d.root, f.name)
	switch {
	case err != nil:
		return err
	case info == nil:
	case p.deleted[at], info.IsDir() && d.emptied(p, at):
		info = nil
	case at != f.name || info.IsDir():
		return keydir.ErrInTheWay(f.name, at)
	case keydir.Holds(d.root, f.name, info, f.data) && d.attributes.Match(info):
		return nil
	}
	for parent := range keydir.Parents(f.name) {
		if len(parent) >= len(at) {
			p.mkdir[name(parent)] = true
		}
	}
	written := owned{Name: name(f.name)}
	if !f.permanent {
		written.Sum = sumOf(f.data)
	}
	p.Write, p.data, p.replaced = append(p.Write, written), append(p.data, f.data), append(p.replaced, info)
	return d.checkWritable(path.Dir(at))
}

// emptied reports whether sync created a directory, and everything in it is deleted by the plan.
func (d *dir) emptied(p *plan, dir string) bool {
	return d.journal.dirs[name(dir)] && keydir.Walk(d.root, dir, func(below string, e fs.DirEntry) error {
		if p.deleted[below] || e.IsDir() && d.journal.dirs[name(below)] {
			return nil
		}
		return fs.ErrExist
	}) == nil
}

func (d *dir) checkWritable(dir string) error {
	info, err := d.root.Stat(dir)
	if err != nil {
		return err
	}
	if deviceOf(info) != d.device {
		return fmt.Errorf("%q is on a different file system from %s: run a separate sync for it", dir, d.path)
	}
	if err := unix.Faccessat(unix.AT_FDCWD, filepath.Join(d.path, dir), unix.W_OK, unix.AT_EACCESS); err != nil {
		return fmt.Errorf("cannot write in %q: %w", filepath.Join(d.path, dir), err)
	}
	return nil
}
