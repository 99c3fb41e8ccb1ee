// Package must has the steps of a test that end it when they fail.
package must

import (
	"os"
	"path/filepath"
	"testing"
)

// OK ends the test if err is not nil.
func OK(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Get returns v, and panics if err is not nil.
func Get[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// ReadFile returns the content of a file.
func ReadFile(t testing.TB, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	OK(t, err)
	return content
}

// WriteFile writes a file that only its owner can read, and returns its path.
func WriteFile[T string | []byte](t testing.TB, path string, content T) string {
	t.Helper()
	OK(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// TempFile is WriteFile in a new temporary directory.
func TempFile[T string | []byte](t testing.TB, name string, content T) string {
	t.Helper()
	return WriteFile(t, filepath.Join(t.TempDir(), name), content)
}

// Err returns the error of a call whose value does not matter.
func Err[T any](_ T, err error) error { return err }
