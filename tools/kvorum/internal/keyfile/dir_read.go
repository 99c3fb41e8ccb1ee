package keyfile

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

// volumeLink is the symbolic link through which Kubernetes switches a mounted ConfigMap or Secret to the directory with its next
// version. The names of the versions' directories begin with two dots too.
const volumeLink = "..data"

// ReadDir returns the files of a directory byte for byte, sorted by name. It skips .git, a volume's lost+found and the state of
// kvorum sync. It follows symbolic links only to files inside the directory. For a mounted ConfigMap or Secret, all files come
// from the same version.
func ReadDir(dir string) ([]Entry, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	r := &dirReader{root: root}
	err = r.directory(".", ".")
	slices.SortFunc(r.entries, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return r.entries, err
}

type dirReader struct {
	root    *os.Root
	entries []Entry
	bytes   int
}

// directory reads the files below dir. The parameter keys is the path that takes the place of dir in the key of each file.
func (r *dirReader) directory(dir, keys string) error {
	version, _ := r.root.Readlink(path.Join(dir, volumeLink)) // empty in an ordinary directory
	if !strings.HasPrefix(version, "..") || version == ".." || strings.Contains(version, "/") {
		version = ""
	}
	err := WalkDir(r.root, dir, func(name string, d fs.DirEntry) error {
		key := path.Join(keys, d.Name())
		var err error
		switch {
		case reserved(d.Name()), name == "lost+found" && d.IsDir():
		case version != "" && d.Name() == volumeLink:
			err = r.directory(path.Join(dir, version), keys)
		case version != "" && (strings.HasPrefix(d.Name(), "..") || r.linksToVolume(name)):
		case d.IsDir():
			err = r.directory(name, key)
		default:
			err = r.file(name, key)
		}
		return cmp.Or(err, fs.SkipDir)
	})
	if now, _ := r.root.Readlink(path.Join(dir, volumeLink)); version != "" && now != version { // files may have been missed during the switch
		return fmt.Errorf("%q was updated while it was read: try again", filepath.Join(r.root.Name(), dir))
	}
	return err
}

func (r *dirReader) linksToVolume(name string) bool {
	target, _ := r.root.Readlink(name)
	return target == path.Join(volumeLink, path.Base(name))
}

func (r *dirReader) file(name, key string) error {
	place := filepath.Join(r.root.Name(), key)
	value, err := readValue(r.root, name)
	if err != nil {
		return fmt.Errorf("%q: %w", place, err)
	}
	r.bytes += len(key) + len(value)
	if r.bytes > MaxBytes || len(r.entries) == maxKeys {
		return api.Errorf(api.KindTooLarge, "%q has more than %d files or %d bytes", r.root.Name(), maxKeys, MaxBytes)
	}
	r.entries = append(r.entries, Entry{Key: key, Value: value, Place: fmt.Sprintf("%q", place)})
	return nil
}

// WalkDir visits everything below dir; fs.SkipDir skips only the entry that it is returned for.
// Unlike fs.WalkDir, it accepts names that are not UTF-8.
func WalkDir(root *os.Root, dir string, visit func(name string, d fs.DirEntry) error) error {
	f, err := root.Open(dir)
	if err != nil {
		return err
	}
	list, err := f.ReadDir(-1)
	f.Close()
	for i := 0; err == nil && i < len(list); i++ {
		name := path.Join(dir, list[i].Name())
		if err = visit(name, list[i]); err == fs.SkipDir {
			err = nil
		} else if err == nil && list[i].IsDir() {
			err = WalkDir(root, name, visit)
		}
	}
	return err
}

func readValue(root *os.Root, name string) ([]byte, error) {
	info, err := root.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, api.Errorf(api.KindBadRequest, "it is neither a regular file nor a link to one")
	}
	f, err := root.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	value, err := io.ReadAll(io.LimitReader(f, api.MaxRequestBytes+1))
	if len(value) > api.MaxRequestBytes {
		return nil, api.Errorf(api.KindTooLarge, "it has more than %d bytes, the limit of a write", api.MaxRequestBytes)
	}
	return value, err
}
