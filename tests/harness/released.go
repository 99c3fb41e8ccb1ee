package harness

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The commits whose data every later version opens.
const (
	firstRelease   = "df563af"
	secondRelease  = "2669586"
	thirdRelease   = "152edad"
	fourthRelease  = "fcea0fb"
	fifthRelease   = "340123f8"
	sixthRelease   = "bf592eb8"
	seventhRelease = "1d4e7cf6"
	eighthRelease  = "18b9e8cb"
	// previousRelease is 0.9.0, the only one whose servers can run beside today's.
	previousRelease = "4c8c1b0e"
)

var releases = []string{firstRelease, secondRelease, thirdRelease, fourthRelease, fifthRelease, sixthRelease, seventhRelease, eighthRelease, previousRelease}

// EachRelease runs a subtest with the programs of each release. With KVORUM_TEST_RELEASES=first-and-last,
// as in CI, it leaves out those in between.
func EachRelease(t *testing.T, test func(t *testing.T, programs string)) {
	commits := releases
	if os.Getenv("KVORUM_TEST_RELEASES") == "first-and-last" {
		commits = []string{commits[0], commits[len(commits)-1]}
	}
	for _, commit := range commits {
		t.Run(commit, func(t *testing.T) { test(t, release(t, commit)) })
	}
}

// SecondRelease returns the programs of the first release that has backups.
func SecondRelease(t testing.TB) string { return release(t, secondRelease) }

// ThirdRelease returns the programs of the first release that has buckets and retention rules.
func ThirdRelease(t testing.TB) string { return release(t, thirdRelease) }

// IsRelease reports whether programs are those of the nth release, counted from 1, without building that one.
func IsRelease(programs string, n int) bool {
	return filepath.Base(programs) == "released-"+releases[n-1]
}

// PreviousRelease returns the programs of the newest release. A cluster can roll back to it until its version rises.
func PreviousRelease(t testing.TB) string { return release(t, previousRelease) }

// release returns a folder with the programs of a commit, built once and kept in the user's cache directory. Without the
// history, as in a shallow clone, the test is skipped.
func release(t testing.TB, commit string) string {
	t.Helper()
	defer setUp(t)()
	programs, unlock := cached(t, "released-"+commit)
	defer unlock()
	if _, err := os.Stat(programs); err == nil {
		return programs
	}
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil || exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		t.Skipf("the programs of %s cannot be built: this is no clone with its whole history", commit)
	}
	source := t.TempDir()
	archive := exec.Command("git", "-C", strings.TrimSpace(string(root)), "archive", commit)
	unpack := exec.Command("tar", "-x", "-C", source)
	unpack.Stdin, err = archive.StdoutPipe()
	must.OK(t, err)
	if err := errors.Join(archive.Start(), unpack.Run(), archive.Wait()); err != nil {
		t.Fatalf("unpacking %s: %v", commit, err)
	}
	building := programs + ".new"
	build := Go("build", "-trimpath", "-ldflags=-s -w", "-o", building+"/",
		"./services/node/cmd/kvorum-node", "./services/watch/cmd/kvorum-watch", "./services/etcd/cmd/kvorum-etcd", "./tools/kvorum")
	build.Dir = source
	build.Env = append(build.Env, "CGO_ENABLED=0", "GOFLAGS=") // as "make build" does, which has compiled the dependencies
	Output(t, build)
	must.OK(t, os.Rename(building, programs))
	return programs
}

// StartFrom is Start with the programs in a folder, for example of another version.
func StartFrom(t testing.TB, programs string, o Options) *Cluster {
	o.programs = programs
	return Start(t, o)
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
