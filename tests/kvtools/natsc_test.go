package kvtools

import (
	"os/exec"
	"testing"

	"github.com/kvorum/kvorum/tests/harness"
)

func TestCClient(t *testing.T) {
	t.Parallel()
	program := harness.CompileC(t, "testdata/keyvalue.c")
	onBoth(t, func(t *testing.T, url string, _ *harness.Cluster) {
		if out := harness.Output(t, exec.CommandContext(bounded(t), program, url)); out != "passed\n" {
			t.Error(out)
		}
	})
}
