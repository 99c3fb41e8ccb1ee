package harness

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// SmallDisk mounts a tmpfs of the given size, such as 200m, until the test ends. It skips
// the test without root, and with KVORUM_TEST_NO_MOUNT, which "make test" sets.
func SmallDisk(t testing.TB, size string) (dir string) {
	t.Helper()
	if os.Getenv("KVORUM_TEST_NO_MOUNT") != "" {
		t.Skip("mounts a file system: make test-integration runs it")
	}
	dir = t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		t.Skipf("mounting a small file system needs root: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}

// Isolated reports whether the test has a network namespace of its own. If not, it runs the test again in one.
func Isolated(t *testing.T) bool {
	t.Helper()
	const marker = "KVORUM_TEST_ISOLATED"
	if os.Getenv(marker) != "" {
		return true
	}
	if _, err := exec.LookPath("ip"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and ip")
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), marker+"=1", "KVORUM_BIN="+Bin())
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	if errors.Is(err, syscall.EPERM) {
		t.Skipf("needs the right to create namespaces: %v", err)
	}
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
	return false
}
