package backup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestDirAtTheRootOfAVolume(t *testing.T) {
	path := t.TempDir()
	must.OK(t, os.Mkdir(filepath.Join(path, "lost+found"), 0))
	for _, revision := range []int64{5, 9} {
		d := openDir(t, path)
		begin(t, d, revision)
		must.OK(t, d.Close())
	}
	if all, err := chains(path); err != nil || len(all) != 2 {
		t.Errorf("%v, %v", all, err)
	}
}
