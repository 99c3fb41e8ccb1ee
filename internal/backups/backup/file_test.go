package backup

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Errors name the file that was asked for, and not the temporary one.
func TestFileErrors(t *testing.T) {
	dir := t.TempDir()
	missing := filepath.Join(dir, "none", "a")
	if _, err := Create(missing); err == nil || err.Error() != "open "+missing+": no such file or directory" {
		t.Errorf("in no folder: %v", err)
	}
	if _, err := Create(""); err == nil || !strings.Contains(err.Error(), "empty") {
		t.Errorf("without a name: %v", err)
	}
	path := filepath.Join(dir, "a")
	f, err := Create(path)
	must.OK(t, err)
	f.Abandon() // as a full disk, it takes nothing
	if err := f.Finish(); err == nil || !strings.Contains(err.Error(), "write "+path+": ") {
		t.Errorf("what cannot be written: %v", err)
	}
}
