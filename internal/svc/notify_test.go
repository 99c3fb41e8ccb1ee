package svc

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

// manager is what systemd listens with; next is a message that it got.
func manager(t *testing.T) (next func() string) {
	address := &net.UnixAddr{Name: filepath.Join(t.TempDir(), "notify"), Net: "unixgram"}
	l, err := net.ListenUnixgram("unixgram", address)
	must.OK(t, err)
	t.Cleanup(func() { l.Close() })
	t.Setenv("NOTIFY_SOCKET", address.Name)
	return func() string {
		buf := make([]byte, 1024)
		_ = l.SetReadDeadline(time.Now().Add(2 * time.Minute)) // Read would say so
		n, err := l.Read(buf)
		must.OK(t, err)
		return string(buf[:n])
	}
}

// The service manager hears what a service waits for, and then that it serves.
func TestTellReady(t *testing.T) {
	next := manager(t)
	waits := []error{errors.New("no leader"), errors.New("no leader"), errors.New("behind"), nil}
	TellReady(t.Context(), func(context.Context) error {
		err := waits[0]
		waits = waits[1:]
		return err
	})
	const extend = "EXTEND_TIMEOUT_USEC=90000000\nSTATUS=not ready yet: "
	for _, want := range []string{extend + "no leader", extend + "behind", "READY=1\nSTATUS=serving"} {
		if got := next(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// A service that is told to stop says so, and does not become ready.
func TestTellStopping(t *testing.T) {
	next := manager(t)
	if code, log := stopChild(t, "stop", []syscall.Signal{syscall.SIGTERM}); code != ExitOK {
		t.Errorf("exit code %d: %s", code, log)
	}
	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	TellReady(stopped, func(context.Context) error { return nil })
	notify("END=1", "")
	for _, want := range []string{"STOPPING=1\nSTATUS=stopping: terminated", "END=1\nSTATUS="} {
		if got := next(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
