package watch_test

import (
	"errors"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/internal/testkit/must/connect"
	"github.com/kvorum/kvorum/libs/client"
)

// An open watch says when no fan-out publishes any more, and when one does again.
// A client without watches says nothing.
func TestSilenceIsTold(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	n.serveRevision()
	stop := start(t, n, "watch-1", 0)
	reports := make(chan error, 100)
	connect := func(report func(error)) *client.Client {
		c := connect.Client(t, n.bus.URL(), client.OnWatchSilence(time.Second, report))
		return c
	}
	idle := connect(func(err error) { t.Errorf("a client without watches says %v", err) })
	must.OK(t, must.Err(idle.Sync(t.Context(), client.All())))
	w, err := connect(func(err error) { reports <- err }).Watch(t.Context(), client.All())
	must.OK(t, err)
	defer w.Close()
	await := func(what string, want func(error) bool) {
		t.Helper()
		for timeout := time.After(patience); ; {
			select {
			case err := <-reports: // on a busy machine there may be a silence more
				if want(err) {
					return
				}
			case <-timeout:
				t.Fatalf("nobody says that %s", what)
			}
		}
	}
	stop()
	await("the fan-out is silent", func(err error) bool { return errors.Is(err, client.ErrUnavailable) })
	start(t, n, "watch-2", 0)
	await("it is heard again", func(err error) bool { return err == nil })
}
