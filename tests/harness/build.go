package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// Go prepares a go command that builds something. With a larger heap, the compiler takes less CPU time.
func Go(args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), "GOGC=300")
	return cmd
}

// cached returns a path for programs that only the toolchain can change, which are kept between runs.
// Until unlock is called, the tests of all packages that ask for the same name wait.
func cached(t testing.TB, name string) (path string, unlock func()) {
	t.Helper()
	path = filepath.Join(cacheDir(), name)
	return path, lock(t, path+".lock")
}

// lock waits for an exclusive lock on a file, which it creates.
func lock(t testing.TB, path string) (unlock func()) {
	t.Helper()
	file := must.In(t).Get(lockedFile(path))
	return func() { file.Close() }
}

// lockedFile creates a file, and waits for an exclusive lock on it. Closing the file releases the lock.
func lockedFile(path string) (*os.File, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// repositoryRoot also works for tests in another module, such as tests/external, which lacks the programs' dependencies.
func repositoryRoot() (string, error) {
	root, err := Go("list", "-m", "-f", "{{.Dir}}", "github.com/kvorum/kvorum").Output()
	if err != nil {
		return "", fmt.Errorf("finding the repository's root: %w", err)
	}
	return strings.TrimSpace(string(root)), nil
}

// cacheDir is in the user's cache directory. Without one, it is the directory of today's programs.
func cacheDir() string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return bin
	}
	dir := filepath.Join(cache, "kvorum-tests", runtime.Version()+"-"+runtime.GOARCH)
	if os.MkdirAll(dir, 0o755) != nil {
		return bin
	}
	return dir
}

// EtcdProgram returns the path of etcd, etcdctl or etcdutl in Go's build cache, in the version that
// tools/bench pins. The caller is a package directly below tests.
func EtcdProgram(name string) (string, error) {
	if name == "etcd" {
		name = "server"
	}
	cmd := Go("-C", "../../tools/bench", "tool", "-n", "go.etcd.io/etcd/"+name+"/v3")
	cmd.Env = append(cmd.Env, "GOWORK=off")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", cmd, err)
	}
	return strings.TrimSpace(string(out)), nil
}
