package keyfile

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
)

// DirStateName is the directory in which kvorum sync keeps its state. Temporary files begin with it too.
const DirStateName = ".kvorum-sync"

// maxSegmentBytes is NAME_MAX of the usual file systems.
const maxSegmentBytes = 255

// reserved reports whether a path segment must be neither read nor written. A key that could write to .git could run code through
// a Git hook.
func reserved(segment string) bool {
	segment = strings.ToLower(segment)
	return segment == ".git" || strings.HasPrefix(segment, DirStateName)
}

// CheckFileName checks that a key below prefix, given without it, can be a file.
func CheckFileName(prefix, name string) error {
	for segment := range strings.SplitSeq(name, "/") {
		var why string
		switch {
		case segment == "":
			why = "it has an empty path segment"
		case segment == ".", segment == "..", reserved(segment):
			why = fmt.Sprintf("the name %q is reserved", segment)
		case strings.Contains(segment, "\x00"):
			why = "it has a NUL byte"
		case len(segment) > maxSegmentBytes:
			why = fmt.Sprintf("it has a path segment of more than %d bytes", maxSegmentBytes)
		default:
			continue
		}
		return api.Errorf(api.KindBadKey, "key %q cannot be a file: %s", prefix+name, why)
	}
	return nil
}

// NameBelow returns path relative to dir, and whether that is a valid name inside dir.
func NameBelow(dir, path string) (name string, ok bool) {
	dir, dirErr := filepath.Abs(dir)
	path, pathErr := filepath.Abs(path)
	name, err := filepath.Rel(dir, path)
	return name, errors.Join(dirErr, pathErr, err, CheckFileName("", name)) == nil
}

// ErrFileAndDirectory is the error for a key that is also the directory of another.
func ErrFileAndDirectory(key, below string) error {
	return api.Errorf(api.KindBadKey, "key %q cannot be both a file and the directory of %q", key, below)
}

// ParentDirs iterates over the directories above a name, from the top.
func ParentDirs(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range len(name) {
			if name[i] == '/' && !yield(name[:i]) {
				return
			}
		}
	}
}

// InspectFile walks the path to name, and stops at the first component that is missing or is not a directory. It returns the path up
// to that component, or else name. info is nil if that path is missing. A symbolic link or a special file on the way is an error.
func InspectFile(root *os.Root, name string) (at string, info fs.FileInfo, err error) {
	for at = range ParentDirs(name + "/") {
		switch info, err = root.Lstat(at); {
		case errors.Is(err, fs.ErrNotExist):
			return at, nil, nil
		case err != nil, info.Mode().IsRegular():
			return at, info, err
		case !info.IsDir():
			return at, nil, fmt.Errorf("cannot write %q: %q is a symbolic link or a special file", name, at)
		}
	}
	return name, info, nil
}

// ErrInTheWay is the error for a file where a directory is needed, or the reverse.
func ErrInTheWay(name, at string) error {
	if at == name {
		return fmt.Errorf("cannot write %q: it is a directory", name)
	}
	return fmt.Errorf("cannot write %q: %q is a file", name, at)
}
