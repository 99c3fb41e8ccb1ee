package harness

import (
	"os"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// logDir returns a new directory among the test's artifacts. A test can have several clusters or programs of one name.
func logDir(t testing.TB, name string) string {
	if _, ok := t.(*testing.B); ok { // its ArtifactDir is removed after its first run
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(t.ArtifactDir(), name+"-")
	must.OK(t, err)
	return dir
}
