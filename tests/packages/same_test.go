package packages

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// sameBytes has another clone make the files again that are in dir: who builds a commit gets
// what was published, and can compare it.
func sameBytes(t *testing.T, dir string) {
	if out, err := try(nil, "", "git", "-C", "../..", "status", "--porcelain"); err != nil || out != "" {
		t.Skip("needs a clone without changes")
	}
	clone := filepath.Join(t.TempDir(), "some/where/else")
	host(t, nil, "git", "clone", "--quiet", "../..", clone)
	host(t, []string{"GOWORK=off", "TZ=Asia/Tokyo"}, "sh", "-c",
		"umask 077 && cd "+clone+"/tools/dist && go run . --out ../../dist --only "+ours)
	want, got := sums(t, dir), sums(t, filepath.Join(clone, "dist"))
	if got != want || strings.Count(got, "\n") != 3 {
		t.Errorf("here:\n%sin another clone:\n%s", want, got)
	}
}

// sums is the list of checksums in a folder, which are right.
func sums(t *testing.T, dir string) string {
	host(t, nil, "sh", "-c", "cd "+dir+" && sha256sum --check SHA256SUMS")
	list, err := os.ReadFile(filepath.Join(dir, "SHA256SUMS"))
	must.OK(t, err)
	return string(list)
}
