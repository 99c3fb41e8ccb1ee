package keydir

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyfile"
)

// Write creates dir and writes the entries of a prefix to it, after checking that all of them
// can be written. It replaces each file atomically and durably, and deletes none.
func Write(dir, prefix string, entries []keyfile.Entry, a Attributes) error {
	if err := checkNames(prefix, entries); err != nil {
		return err
	}
	root, err := a.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	existing := make([]fs.FileInfo, len(entries))
	for i, e := range entries {
		at, info, err := Inspect(root, e.Key)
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
		if Holds(root, e.Key, existing[i], e.Value) && a.Match(existing[i]) {
			continue
		}
		if err := replace(root, e, existing[i], a); err != nil {
			return fmt.Errorf("cannot write %q: %w", e.Key, err)
		}
		for parent := range Parents("./" + e.Key) {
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

// checkNames fails if an entry cannot be a file. The entries must be sorted.
func checkNames(prefix string, entries []keyfile.Entry) error {
	files := map[string]bool{}
	for _, e := range entries {
		if err := CheckName(prefix, e.Key); err != nil {
			return err
		}
		for parent := range Parents(e.Key) {
			if files[parent] {
				return ErrFileAndDirectory(prefix+parent, prefix+e.Key)
			}
		}
		files[e.Key] = true
	}
	return nil
}

// Holds reports whether a file, for which Inspect returned info, has exactly this content.
func Holds(root *os.Root, name string, info fs.FileInfo, data []byte) bool {
	if info == nil || info.Size() != int64(len(data)) {
		return false
	}
	content, err := root.ReadFile(name)
	return err == nil && bytes.Equal(content, data)
}

// replace atomically replaces the file of an entry. It does not use atomicfile.File, which is not confined to a root and has a
// fixed mode.
func replace(root *os.Root, e keyfile.Entry, old fs.FileInfo, a Attributes) error {
	if err := a.MkdirAll(root, path.Dir(e.Key)); err != nil {
		return err
	}
	temp := path.Join(path.Dir(e.Key), StateName+"."+rand.Text())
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
