package filesync

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

// file is one file that is to be written or deleted.
type file struct {
	name      string
	data      []byte
	delete    bool
	permanent bool // kvorum sync never deletes this file
}

func writtenNames(files []file) (names []string) {
	for _, f := range files {
		if !f.delete {
			names = append(names, f.name)
		}
	}
	return names
}

// plan is a commit that was checked against the directory.
type plan struct {
	commit
	data     [][]byte      // the content of each file in Write
	replaced []fs.FileInfo // the file that each Write replaces; nil for a new file
	kept     []keptFile
	deleted  map[string]bool
	mkdir    map[name]bool
	writable map[string]bool // directories that were checked
}

// keptFile is a file without a key that sync does not delete.
type keptFile struct{ name, reason string }

func sumOf(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// plan compares files with the directory, and returns the commit that makes them match. It fails for obstacles that would stop
// that commit halfway, such as a file in the way or a directory that is not writable.
func (d *dir) plan(files []file) (*plan, error) {
	p := &plan{Sequence: d.journal.sequence + 1, deleted: map[string]bool{}, mkdir: map[name]bool{}, writable: map[string]bool{}}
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
	case !exists:
	case !ours:
		p.kept = append(p.kept, keptFile{file, "sync did not write its content"})
	case mounted(filepath.Join(d.path, file)):
		p.kept = append(p.kept, keptFile{file, "it is a mount point"})
	default:
		p.Delete, p.deleted[file] = append(p.Delete, f), true
		return d.checkWritable(p, path.Dir(file))
	}
	if f.Sum != "" {
		p.Release = append(p.Release, f.Name)
	}
	return nil
}

// written reports whether there is a regular file, and whether it has the content that sync wrote.
func (d *dir) written(f owned) (exists, ours bool) {
	at, info, err := keyfile.InspectFile(d.root, string(f.Name))
	if err != nil || info == nil || at != string(f.Name) || info.IsDir() {
		return false, false
	}
	data, err := d.root.ReadFile(at)
	return true, err == nil && sumOf(data) == f.Sum
}

func (d *dir) planWrite(p *plan, f file) error {
	written := owned{Name: name(f.name)}
	if !f.permanent {
		written.Sum = sumOf(f.data)
	}
	at, info, err := keyfile.InspectFile(d.root, f.name)
	switch {
	case err != nil:
		return err
	case info == nil:
	case p.deleted[at], info.IsDir() && d.emptied(p, at):
		info = nil
	case at != f.name || info.IsDir():
		return keyfile.ErrInTheWay(f.name, at)
	case keyfile.FileHolds(d.root, f.name, info, f.data) && d.attributes.Match(info):
		if d.journal.files[written.Name] != written.Sum {
			p.Adopt = append(p.Adopt, written)
		}
		return nil
	}
	for parent := range keyfile.ParentDirs(f.name) {
		if len(parent) >= len(at) {
			p.mkdir[name(parent)] = true
		}
	}
	p.Write, p.data, p.replaced = append(p.Write, written), append(p.data, f.data), append(p.replaced, info)
	if target := filepath.Join(d.path, f.name); info != nil && mounted(target) {
		if err := checkAccess(target); err != nil {
			return err
		}
	}
	return d.checkWritable(p, path.Dir(at))
}

// emptied reports whether kvorum sync created a directory, and the plan deletes everything in it.
func (d *dir) emptied(p *plan, dir string) bool {
	return d.journal.dirs[name(dir)] && keyfile.WalkDir(d.root, dir, func(below string, e fs.DirEntry) error {
		if p.deleted[below] || (e.IsDir() && d.journal.dirs[name(below)]) {
			return nil
		}
		return fs.ErrExist
	}) == nil
}

// checkWritable fails if files cannot be renamed from the state directory into dir.
func (d *dir) checkWritable(p *plan, dir string) error {
	if p.writable[dir] {
		return nil
	}
	p.writable[dir] = true
	info, err := d.root.Stat(dir)
	if err != nil {
		return err
	}
	foreign := deviceOf(info) != d.device
	for at := dir; at != "." && !foreign; at = path.Dir(at) {
		foreign = mounted(filepath.Join(d.path, at)) // a bind mount has the same device as its source, so check for mount points too
	}
	if foreign {
		return fmt.Errorf("%q is on a different file system or mount from %s: run a separate sync for it", dir, d.path)
	}
	return checkAccess(filepath.Join(d.path, dir))
}
