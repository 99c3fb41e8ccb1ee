package procs

import (
	"os"
	"path/filepath"
)

// NewWorkDir creates a folder for a run in parent, or in the temporary folder if that is empty. Its path
// is absolute, because the builds run in other folders.
func NewWorkDir(parent string) (string, error) {
	dir, err := os.MkdirTemp(parent, "kvorum-bench")
	if err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}
