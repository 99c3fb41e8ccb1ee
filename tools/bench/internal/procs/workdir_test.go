package procs

import (
	"os"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func TestRelativeWorkDirIsFoundFromElsewhere(t *testing.T) {
	t.Chdir(t.TempDir())
	dir := must.In(t).Get(NewWorkDir("."))
	t.Chdir(t.TempDir())
	_, err := os.Stat(dir)
	must.OK(t, err)
}
