package harness

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// NextRelease returns a folder with today's programs, whose nodes also adopt the cluster version roster.Unreleased.
// StartFrom waits for that version.
func NextRelease(t testing.TB) string {
	t.Helper()
	defer setUp(t)()
	programs := nextRelease()
	must.OK(t, os.MkdirAll(programs, 0o755))
	defer lock(t, programs+".lock")()
	for _, name := range []string{"kvorum", "kvorum-watch", "kvorum-etcd", "kvorum-console"} {
		if err := os.Symlink(filepath.Join(bin, name), filepath.Join(programs, name)); !os.IsExist(err) {
			must.OK(t, err)
		}
	}
	Output(t, Go("-C", must.In(t).Get(repositoryRoot()), "build", "-o", programs+"/",
		"-ldflags=-w -X github.com/kvorum/kvorum/internal/core/roster.linkedForTests=true", "./services/node/cmd/kvorum-node"))
	return programs
}

func nextRelease() string { return filepath.Join(bin, "next-release") }
