package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A target that appears during the write is replaced only on request, and no temporary file stays.
func TestCommit(t *testing.T) {
	for replace, want := range map[bool]string{false: "theirs", true: "ours"} {
		path := filepath.Join(t.TempDir(), "file")
		f, err := Create(path)
		must.OK(t, err)
		f.Write([]byte("ours"))
		must.OK(t, errors.Join(CheckNew(path), Replace(path, []byte("theirs"))))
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
