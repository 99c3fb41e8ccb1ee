package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// This file finds the files of a directory. Unlike filepath.Glob, it reports a directory that cannot be read,
// and takes the directory's path literally. Otherwise intact files would seem to be missing.

// MatchFiles returns the sorted paths of the files in dir whose names match a valid pattern. A missing directory has none.
func MatchFiles(dir, pattern string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if found, _ := filepath.Match(pattern, e.Name()); found {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, nil
}
