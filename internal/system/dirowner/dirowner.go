// Package dirowner explains why a program may not write its data directory. In a container or under
// a service manager, the program's user is seldom the one who created the directory.
package dirowner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
)

// Explain extends an error that denies access to dir, to a file in dir, or to a directory above dir. It adds the program's user,
// the file's owner and a remedy. Any other error, including nil, is returned unchanged.
func Explain(dir string, err error) error { return explain(dir, err, os.Geteuid()) }

func explain(dir string, err error, user int) error {
	if err == nil || dir == "" {
		return err
	}
	path := deniedPath(dir, err)
	if path == "" {
		return err
	}
	dir, path = absolute(dir), absolute(path)
	if !contains(dir, path) && !contains(path, dir) {
		return err
	}
	path, info := nearest(path)
	if info == nil {
		return err
	}
	owner := int(info.Sys().(*syscall.Stat_t).Uid)
	var remedy string
	switch {
	case !contains(dir, path): // A parent such as /var/lib must keep its owner.
		remedy = fmt.Sprintf("create %s for user %d and let that user enter its parents, or choose another directory", dir, user)
	case owner == user:
		remedy = fmt.Sprintf("allow access with `chmod -R u+rwX %s`", dir)
	default:
		remedy = fmt.Sprintf("run `chown -R %d` on %s (for a container, on the host's directory), or run the program as its owner", user, dir)
	}
	return fmt.Errorf("%w: this program runs as user %d, and %s belongs to user %d with mode %o: %s", err, user, path, owner, info.Mode().Perm(), remedy)
}

// deniedPath returns the file to which err denies access, or "".
func deniedPath(dir string, err error) string {
	if denied, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(denied, fs.ErrPermission) {
		return denied.Path
	}
	// Badger's errors mostly keep only the text of their cause, so search that text.
	pattern, invalid := regexp.Compile(` (` + regexp.QuoteMeta(filepath.Clean(dir)) + `(/\S*)?): permission denied`)
	if invalid != nil { // dir is not UTF-8
		return ""
	}
	if m := pattern.FindStringSubmatch(err.Error()); m != nil {
		return m[1]
	}
	return ""
}

// nearest returns path, or its nearest parent that exists and is visible.
func nearest(path string) (string, fs.FileInfo) {
	for {
		info, err := os.Stat(path)
		if err == nil || path == filepath.Dir(path) {
			return path, info
		}
		path = filepath.Dir(path)
	}
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

func contains(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}
