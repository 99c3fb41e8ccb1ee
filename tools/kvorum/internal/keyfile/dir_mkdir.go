package keyfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// MkdirAll creates a directory and its missing parents. They get the owner of the files, and are open to those who may read these.
func (a FileAttributes) MkdirAll(root *os.Root, name string) error {
	for dir := range ParentDirs(name + "/") {
		err := root.Mkdir(dir, 0o700)
		if err == nil {
			if err = a.setOnDirectory(root, dir); err != nil {
				return errors.Join(fmt.Errorf("set the mode and owner of a new directory: %w", err), root.Remove(dir))
			}
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// OpenUp lets the readers of files reach them, if the attributes are explicit. It sets those, as MkdirAll does, on the existing
// directories on the way to the files, and on root itself if that holds nothing else. It leaves alone a directory that everybody
// may already read, or that this user may not change.
func (a FileAttributes) OpenUp(root *os.Root, files []string) error {
	if a.Mode == nil && a.UID == nil && a.GID == nil {
		return nil
	}
	dirs, isFile := map[string]bool{}, map[string]bool{}
	for _, file := range files {
		isFile[file] = true
		for dir := range ParentDirs(file) {
			dirs[dir] = true
		}
	}
	foreign := WalkDir(root, ".", func(name string, _ fs.DirEntry) error {
		if isFile[name] || dirs[name] || name == "." || strings.HasPrefix(name, DirStateName) {
			return nil
		}
		return fs.ErrExist
	})
	if foreign == nil {
		dirs["."] = true
	}
	for dir := range dirs {
		info, err := root.Lstat(dir)
		if err == nil && info.IsDir() && info.Mode()&0o005 != 0o005 {
			err = a.setOnDirectory(root, dir)
		}
		if err != nil && !errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("set the mode and owner of a directory: %w", err)
		}
	}
	return nil
}

// setOnDirectory sets the mode and owner of a directory. As for files, the umask does not apply to an explicit mode.
func (a FileAttributes) setOnDirectory(root *os.Root, dir string) error {
	if readers := or(a.Mode, 0) & 0o044; readers != 0 {
		info, err := root.Lstat(dir)
		if err == nil {
			err = root.Chmod(dir, info.Mode()|readers|readers>>2) // keeps an inherited set-group-ID bit
		}
		if err != nil {
			return err
		}
	}
	if a.UID == nil && a.GID == nil {
		return nil
	}
	return root.Lchown(dir, or(a.UID, -1), or(a.GID, -1))
}

// OpenRoot opens a directory. If that is missing, it first creates it as MkdirAll does. Missing parents are ordinary directories,
// because other users may need to reach their own files below them.
func (a FileAttributes) OpenRoot(dir string) (*os.Root, error) {
	root, err := os.OpenRoot(dir)
	if !errors.Is(err, fs.ErrNotExist) || dir == "" {
		return root, err
	}
	above, name := filepath.Split(strings.TrimRight(dir, "/")) // not cleaned: .. may follow a symbolic link
	if err := os.MkdirAll(above+".", 0o755); err != nil {
		return nil, err
	}
	parent, err := os.OpenRoot(above + ".")
	if err != nil {
		return nil, err
	}
	defer parent.Close()
	if err := a.MkdirAll(parent, name); err != nil {
		return nil, fmt.Errorf("cannot create %s: %w", dir, err)
	}
	return os.OpenRoot(dir)
}
