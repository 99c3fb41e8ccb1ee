package badgerx

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// TestBadgerVersion fails after an upgrade of Badger. See the package comment for what to check.
func TestBadgerVersion(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", module).Output()
	must.OK(t, err)
	if got := strings.TrimSpace(string(out)); got != module+" "+TestedVersion {
		t.Fatalf("the build uses %s, but the private functions and fields were reviewed for %s: follow the package comment", got, TestedVersion)
	}
}
