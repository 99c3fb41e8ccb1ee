package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Every flipped byte and every truncation is found.
func TestEveryDamageIsFound(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a")
	writeFile(t, path, page(5), page(6, 6))
	everyDamage(t, path, path, 0)
}

// Only what a crash may have done to the end of the last file counts as an end.
func TestDamageOfAFollowedBackup(t *testing.T) {
	dir := followed(t)
	for _, name := range []string{fileName(20, baseFile), fileName(20, eventsFile)} {
		path := filepath.Join(dir, name)
		everyDamage(t, dir, path, strings.Count(name, eventsFile))
	}
}

func everyDamage(t *testing.T, backup, path string, cuts int) {
	t.Helper()
	whole, err := os.ReadFile(path)
	must.OK(t, err)
	want, err := read(backup, Until{})
	must.OK(t, err)
	defer func() {
		must.OK(t, os.WriteFile(path, whole, 0o600))
	}()
	for i := range whole {
		damaged := append([]byte(nil), whole...)
		damaged[i] ^= 1 << (i % 8)
		must.OK(t, os.WriteFile(path, damaged, 0o600))
		if _, err := read(backup, Until{}); err == nil {
			t.Errorf("byte %d of %d is flipped", i, len(whole))
		}
		must.OK(t, os.WriteFile(path, whole[:i], 0o600))
		got, err := read(backup, Until{})
		if cuts == 0 && err == nil || cuts > 0 && (err != nil || !strings.HasPrefix(want, got)) {
			t.Errorf("%s is cut after %d of %d bytes: %q, %v", filepath.Base(path), i, len(whole), got, err)
		}
	}
}
