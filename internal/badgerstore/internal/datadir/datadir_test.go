package datadir

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

var ok = must.OK

var testIdentity = Identity{ClusterID: 7, NodeID: 1, Name: "node-1"}

func openPipe(t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	ok(t, err)
	t.Cleanup(func() { r.Close(); w.Close() })
	return r
}

// TestNoSharedMapping: files that cannot be mapped are no damage.
func TestNoSharedMapping(t *testing.T) {
	dir, err := os.Open(t.TempDir())
	ok(t, err)
	defer dir.Close()
	for name, f := range map[string]*os.File{"a pipe": openPipe(t), "a directory": dir} {
		err := CheckMapping(f)
		if !errors.Is(err, ErrNoMapping) || errors.Is(err, store.ErrCorrupt) || !strings.Contains(err.Error(), "local disk") {
			t.Errorf("%s: %v", name, err)
		}
	}
	lock, err := LockDir(t.TempDir())
	ok(t, err)
	defer lock.Release()
	ok(t, CheckMapping(lock.File)) // an empty file
}

func TestTooFewDescriptors(t *testing.T) {
	var limit unix.Rlimit
	ok(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &limit))
	low := unix.Rlimit{Cur: 500, Max: limit.Max}
	if err := descriptorsEnough(low); !errors.Is(err, ErrDescriptors) {
		t.Fatalf("error %v", err)
	}
	ok(t, unix.Setrlimit(unix.RLIMIT_NOFILE, &low))
	defer unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)
	ok(t, CheckDescriptors()) // It raises the soft limit first.
	var raised unix.Rlimit
	ok(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &raised))
	if raised.Cur != limit.Max {
		t.Fatalf("limit %d, want %d", raised.Cur, limit.Max)
	}
}

// TestIdentityFlipped: no bit of the identity may flip unseen. A node that was
// replaced would vote, or take its log for one that was never founded.
func TestIdentityFlipped(t *testing.T) {
	dir := t.TempDir()
	newMember := roster.Membership{Incarnation: 22, State: roster.StateReplaced, MinTerm: 5, Reason: "a bit"}
	file := IdentityFile{Identity: testIdentity, Initialized: true, Membership: newMember}
	ok(t, WriteIdentity(dir, file))
	path := filepath.Join(dir, "IDENTITY")
	whole, err := os.ReadFile(path)
	ok(t, err)
	odd := file
	odd.Membership.Reason = "<&>\u2028\ufffd\xff\xe2"
	ok(t, WriteIdentity(dir, odd))
	_, err = OpenIdentity(dir, testIdentity)
	ok(t, err)
	ok(t, WriteIdentity(dir, file))
	want, err := OpenIdentity(dir, testIdentity)
	ok(t, err)
	if want.Membership.State != newMember.State || !want.Initialized {
		t.Fatalf("read back as %+v", want)
	}
	for bit := range len(whole) * 8 {
		flipped := bytes.Clone(whole)
		flipped[bit/8] ^= 1 << (bit % 8)
		ok(t, os.WriteFile(path, flipped, 0o600))
		got, err := OpenIdentity(dir, testIdentity)
		got.Sum, want.Sum = 0, 0
		if err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("bit %d of %s: taken for %+v", bit, whole, got)
		}
	}
}

// Damage is told from an environment that refuses and from a disk that fails:
// after that the files may be whole, and no note of damage may outlive it.
func TestUnreadable(t *testing.T) {
	for text, damaged := range map[string]bool{
		"open x: too many open files":      false,
		"write: no space left on device":   false,
		"permission denied":                false,
		"read x: input/output error":       false,
		"read x: structure needs cleaning": false,
		"pid: no such file or directory":   false,
		"stat x: not a directory":          false,
		"manifest has bad magic":           true,
	} {
		if err := Unreadable("d", errors.New(text)); errors.Is(err, store.ErrCorrupt) != damaged {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestMissing(t *testing.T) {
	dir := t.TempDir()
	ok(t, os.Symlink("not-mounted/log", filepath.Join(dir, "link")))
	ok(t, os.Symlink("loop", filepath.Join(dir, "loop")))
	for name, damaged := range map[string]bool{"log": true, "link": false, "loop": false, "unreachable/log": false} {
		path := filepath.Join(dir, name)
		cause := must.Err(os.Stat(path))
		if err := Missing(path, "the log", cause); errors.Is(err, store.ErrCorrupt) != damaged || !errors.Is(err, cause) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
