package keydir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// MkdirAll creates a directory and its missing parents. They get the owner of the files, and are open to those who may read these.
func (a Attributes) MkdirAll(root *os.Root, name string) error {
	readers := or(a.Mode, 0) & 0o044
	for dir := range Parents(name + "/") {
		err := root.Mkdir(dir, 0o700|readers|readers>>2)
		if err == nil && (a.UID != nil || a.GID != nil) {
			if err = root.Lchown(dir, or(a.UID, -1), or(a.GID, -1)); err != nil {
				return errors.Join(fmt.Errorf("set the owner of a new directory: %w", err), root.Remove(dir))
			}
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// OpenRoot opens a directory. If that is missing, it first creates it as MkdirAll does.
func (a Attributes) OpenRoot(dir string) (*os.Root, error) {
	root, err := os.OpenRoot(dir)
	clean := filepath.Clean(dir)
	if !errors.Is(err, fs.ErrNotExist) || dir == "" || filepath.Dir(clean) == clean {
		return root, err
	}
	parent, err := a.OpenRoot(filepath.Dir(clean))
	if err != nil {
		return nil, err
	}
	defer parent.Close()
	if err := a.MkdirAll(parent, filepath.Base(clean)); err != nil {
		return nil, fmt.Errorf("cannot create %s: %w", dir, err)
	}
	return os.OpenRoot(dir)
}
