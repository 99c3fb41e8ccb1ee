package keyfile

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// WriteDir creates dir and writes the entries of a prefix to it, after checking that all of them
// can be written. It replaces each file atomically and durably, and deletes none.
func WriteDir(dir, prefix string, entries []Entry, a FileAttributes) error {
	if err := checkFileNames(prefix, entries); err != nil {
		return err
	}
	root, err := a.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	existing := make([]fs.FileInfo, len(entries))
	for i, e := range entries {
		at, info, err := InspectFile(root, e.Key)
		if err != nil {
			return err
		} else if info != nil && (at != e.Key || info.IsDir()) {
			return ErrInTheWay(e.Key, at)
		}
		existing[i] = info
	}
	names := make([]string, len(entries))
	changed := map[string]bool{} // the directories to sync, including all parents, which may be new
	for i, e := range entries {
		names[i] = e.Key
		if FileHolds(root, e.Key, existing[i], e.Value) && a.Match(existing[i]) {
			continue
		}
		if err := replaceFile(root, e, existing[i], a); err != nil {
			return fmt.Errorf("cannot write %q: %w", e.Key, err)
		}
		for parent := range ParentDirs("./" + e.Key) {
			changed[parent] = true
		}
	}
	for name := range changed {
		if err := atomicfile.SyncDir(dir + "/" + name); err != nil {
			return err
		}
	}
	return a.OpenUp(root, names)
}

// checkFileNames fails if an entry cannot be a file. The entries must be sorted.
func checkFileNames(prefix string, entries []Entry) error {
	files := map[string]bool{}
	for _, e := range entries {
		if err := CheckFileName(prefix, e.Key); err != nil {
			return err
		}
		for parent := range ParentDirs(e.Key) {
			if files[parent] {
				return ErrFileAndDirectory(prefix+parent, prefix+e.Key)
			}
		}
		files[e.Key] = true
	}
	return nil
}

// FileHolds reports whether a file, for which InspectFile returned info, has exactly this content.
func FileHolds(root *os.Root, name string, info fs.FileInfo, data []byte) bool {
	if info == nil || info.Size() != int64(len(data)) {
		return false
	}
	content, err := root.ReadFile(name)
	return err == nil && bytes.Equal(content, data)
}

// replaceFile atomically replaces the file of an entry. It does not use atomicfile.File, which is not confined to a root and has a
// fixed mode.
func replaceFile(root *os.Root, e Entry, old fs.FileInfo, a FileAttributes) error {
	if err := a.MkdirAll(root, path.Dir(e.Key)); err != nil {
		return err
	}
	temp := path.Join(path.Dir(e.Key), DirStateName+"."+rand.Text())
	f, err := a.Create(root, temp, e.Value, old)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if err == nil {
		err = root.Rename(temp, e.Key)
	}
	if err != nil {
		_ = root.Remove(temp) // it may not exist
	}
	return err
}
