// Package must has the steps of a test that end it when they fail.
package must

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// OK ends the test if err is not nil.
func OK(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Test has the steps that take all results of another call, and so have no room for the test among their arguments.
type Test struct{ t testing.TB }

// In returns the steps that end t, as in:
//
//	content := must.In(t).Get(os.ReadFile(path))
func In(t testing.TB) Test { return Test{t} }

// Get returns v, and ends the test if err is not nil. On another goroutine than the test's, it fails the test and ends only that
// goroutine, so defer whatever the test waits for.
func (test Test) Get[T any](v T, err error) T {
	if err != nil { // Helper walks the stack, which would distort benchmarks
		test.t.Helper()
		test.t.Fatal(err)
	}
	return v
}

// OrPanic returns v, and panics if err is not nil. A panic ends all tests of the program, so use it only for calls that cannot
// fail, such as encoding a constant, or where there is no test.
func OrPanic[T any](v T, err error) T {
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

// HTTPGet returns the status code and the body of a response.
func HTTPGet(t testing.TB, url string) (code int, body string) {
	t.Helper()
	resp, err := http.Get(url)
	OK(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	OK(t, err)
	return resp.StatusCode, string(text)
}

// CodeBlocks returns the indented blocks of a Markdown file, by heading.
func CodeBlocks(t testing.TB, path string) map[string][]string {
	t.Helper()
	blocks, heading, inBlock := map[string][]string{}, "", false
	for line := range strings.Lines(string(ReadFile(t, path))) {
		code, isCode := strings.CutPrefix(line, "    ")
		switch {
		case isCode && inBlock:
			blocks[heading][len(blocks[heading])-1] += code
		case isCode:
			blocks[heading] = append(blocks[heading], code)
		case strings.HasPrefix(line, "#"):
			heading = strings.TrimSpace(strings.TrimLeft(line, "#"))
		}
		inBlock = isCode
	}
	return blocks
}
