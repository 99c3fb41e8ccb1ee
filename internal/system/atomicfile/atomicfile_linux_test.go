package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// A failed write leaves no file that would block the next attempt.
func TestWriteNewWithoutSpace(t *testing.T) {
	dir := t.TempDir()
	var limit syscall.Rlimit
	must.OK(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &limit))
	must.OK(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Max: limit.Max}))
	err := WriteNew(filepath.Join(dir, "key"), []byte("secret"))
	must.OK(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit))
	if files, _ := os.ReadDir(dir); !errors.Is(err, syscall.EFBIG) || len(files) != 0 {
		t.Errorf("%v, and the files %v", err, files)
	}
}

func TestDirectoryThatCannotBeRead(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	must.OK(t, os.Chmod(dir, 0o333))
	defer os.Chmod(dir, 0o700)
	if os.Geteuid() == 0 { // root may read everything
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		must.OK(t, syscall.Setfsuid(65534))
		defer syscall.Setfsuid(0)
	}
	must.OK(t, Replace("file", []byte("content")))
}
