package svc

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

const (
	// readyEvery is how often a starting service is checked for readiness.
	readyEvery = 250 * time.Millisecond
	// extendEvery is how often a starting service asks the service manager for more time, and extendBy is how much it asks for.
	// extendBy is several times as long, to allow for busy machines.
	extendEvery = 10 * time.Second
	extendBy    = 90 * time.Second
)

// TellReady notifies the service manager that started this process, if there is one, as soon as ready returns nil. Until then, it
// reports what the service waits for, and keeps extending the manager's start timeout: a node may need any amount of time to wait
// for other nodes, or to copy their data.
//
// It uses systemd's sd_notify protocol, which some container supervisors support too. github.com/coreos/go-systemd implements
// that in one small package, without C and without other dependencies.
func TellReady(ctx context.Context, ready func(context.Context) error) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return
	}
	ticker := time.NewTicker(readyEvery)
	defer ticker.Stop()
	var lastStatus string
	var at time.Time
	for ctx.Err() == nil {
		asked, cancel := context.WithTimeout(ctx, extendEvery)
		err := ready(asked)
		cancel()
		if err == nil {
			notify(daemon.SdNotifyReady, "serving")
			return
		}
		if status := "not ready yet: " + oneLine(err); status != lastStatus || time.Since(at) >= extendEvery {
			lastStatus, at = status, time.Now()
			notify(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", extendBy.Microseconds()), status)
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

// stopping logs the first stop signal, and reports it to the service manager.
func stopping(s os.Signal) {
	slog.Info("stopping", "signal", s.String())
	notify(daemon.SdNotifyStopping, "stopping: "+s.String())
}

func notify(state, status string) {
	if _, err := daemon.SdNotify(false, strings.Join([]string{state, "STATUS=" + status}, "\n")); err != nil {
		slog.Warn("cannot notify the service manager at $NOTIFY_SOCKET", "error", err)
	}
}
