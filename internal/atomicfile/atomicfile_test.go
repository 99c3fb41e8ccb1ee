package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// A target that appears during the write is replaced only on request, and no temporary file stays.
func TestCommit(t *testing.T) {
	for replace, want := range map[bool]string{false: "theirs", true: "ours"} {
		path := filepath.Join(t.TempDir(), "file")
		f, err := Create(path)
		if err != nil {
			t.Fatal(err)
		}
		f.Write([]byte("ours"))
		if err := errors.Join(CheckNew(path), Replace(path, []byte("theirs"))); err != nil {
			t.Fatal(err)
		}
		if err := f.Commit(replace); replace && err != nil || !replace && !errors.Is(err, fs.ErrExist) {
			t.Errorf("replace %v: %v", replace, err)
		}
		f.Abandon()
		got, _ := os.ReadFile(path)
		if files, _ := os.ReadDir(filepath.Dir(path)); string(got) != want || len(files) != 1 {
			t.Errorf("replace %v: %q in %v", replace, got, files)
		}
	}
}
