package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// releases are the commits whose data every later version opens. The nth one is release 0.n.0.
var releases = []string{"df563af", "2669586", "152edad", "fcea0fb", "340123f8", "bf592eb8", "1d4e7cf6", "18b9e8cb", "4c8c1b0e", "4f85c980"}

// previousClusterVersion is the cluster version of the previous release.
const previousClusterVersion = 10

// EachRelease runs a subtest with the programs of each release. With KVORUM_TEST_RELEASES=previous, as in CI, it takes only the
// previous one.
func EachRelease(t *testing.T, test func(t *testing.T, programs string)) {
	first := 1
	if os.Getenv("KVORUM_TEST_RELEASES") == "previous" {
		first = len(releases)
	}
	for _, commit := range releases[first-1:] {
		t.Run(commit, func(t *testing.T) { test(t, release(t, commit)) })
	}
}

// PreviousRelease returns the programs of the newest release. A cluster can roll back to it until its version rises.
func PreviousRelease(t testing.TB) string { return release(t, releases[len(releases)-1]) }

// OldRelease returns the programs of release 0.n.0. Call it in the test's own function: tools/testrun then leaves that test to
// "make stress", so that CI builds only the previous release.
func OldRelease(t testing.TB, n int) string { return release(t, releases[n-1]) }

// IsRelease reports whether programs are those of release 0.n.0, without building that one.
func IsRelease(programs string, n int) bool {
	return filepath.Base(programs) == "released-"+releases[n-1]
}

// HasTodaysFormat reports whether the programs of a release can open all data that today's write.
func HasTodaysFormat(programs string) bool {
	return IsRelease(programs, len(releases)) && roster.Version == previousClusterVersion
}

// errNoHistory says that a release cannot be built, as in a shallow clone.
var errNoHistory = errors.New("this is no clone with its whole history")

// BuildPreviousRelease is PreviousRelease for programs that are not tests.
func BuildPreviousRelease() (programs string, err error) {
	return buildRelease(releases[len(releases)-1])
}

// release returns a folder with the programs of a commit. Without the history, the test is skipped.
func release(t testing.TB, commit string) string {
	t.Helper()
	defer setUp(t)()
	programs, err := buildRelease(commit)
	if errors.Is(err, errNoHistory) {
		t.Skip(err)
	}
	must.OK(t, err)
	return programs
}

// buildRelease returns a folder with the programs of a commit, built once and kept in the user's cache directory.
func buildRelease(commit string) (programs string, err error) {
	programs = filepath.Join(cacheDir(), "released-"+commit)
	locked, err := lockedFile(programs + ".lock")
	if err != nil {
		return "", err
	}
	defer locked.Close()
	if _, err := os.Stat(programs); err == nil {
		return programs, nil
	}
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil || exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		return "", fmt.Errorf("the programs of %s cannot be built: %w", commit, errNoHistory)
	}
	source, err := os.MkdirTemp("", "kvorum-release")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	archive := exec.Command("git", "-C", strings.TrimSpace(string(root)), "archive", commit)
	unpack := exec.Command("tar", "-x", "-C", source)
	if unpack.Stdin, err = archive.StdoutPipe(); err != nil {
		return "", err
	}
	if err := errors.Join(archive.Start(), unpack.Run(), archive.Wait()); err != nil {
		return "", fmt.Errorf("unpacking %s: %w", commit, err)
	}
	building := programs + ".new"
	build := Go("build", "-trimpath", "-ldflags=-s -w", "-o", building+"/",
		"./services/node/cmd/kvorum-node", "./services/watch/cmd/kvorum-watch", "./services/etcd/cmd/kvorum-etcd", "./tools/kvorum")
	build.Dir = source
	build.Env = append(build.Env, "CGO_ENABLED=0", "GOFLAGS=", "GOWORK=") // as "make build" does, which has compiled the dependencies
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", build, err, out)
	}
	return programs, os.Rename(building, programs)
}

// StartFrom is Start with the programs in a folder, for example of another version.
func StartFrom(t testing.TB, programs string, o Options) *Cluster {
	o.programs = programs
	c := Start(t, o)
	if IsRelease(programs, len(releases)) { // it serves while its version rises, but a rolling upgrade cannot begin then
		c.AwaitVersion(len(c.Nodes)-o.Joiners, previousClusterVersion)
	}
	return c
}

// From has the process run its program from a folder from its next start on.
func (p *Process) From(programs string) {
	p.child.Path = filepath.Join(programs, filepath.Base(p.child.Path))
}

// RestartFrom stops all of some processes, and then starts them with the programs in a folder.
func RestartFrom(programs string, processes ...*Process) {
	for _, p := range processes {
		p.Terminate()
	}
	for _, p := range processes {
		p.From(programs)
		p.Start()
	}
}
