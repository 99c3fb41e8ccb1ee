package harness

import (
	"os"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// logDir returns a new directory among the test's artifacts. A test can have several clusters or programs of one name.
func logDir(t testing.TB, name string) string {
	dir, err := os.MkdirTemp(t.ArtifactDir(), name+"-")
	must.OK(t, err)
	return dir
}
