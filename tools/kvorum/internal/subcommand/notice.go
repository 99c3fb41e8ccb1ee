package subcommand

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// stderrIsTerminal reports whether stderr is a terminal, even for a command that has not called DetectTerminals.
func stderrIsTerminal(s *Session) bool { return s.ErrTerminal || term.Width(s.Err) > 0 }

// warnIfNoResponse prints to a terminal after NoticeAfter that no server has answered, unless stop is called first.
func (s *Session) warnIfNoResponse() (stop func() bool) {
	if !stderrIsTerminal(s) {
		return func() bool { return false }
	}
	to := s.Err
	return time.AfterFunc(NoticeAfter, func() {
		fmt.Fprintf(to, "kvorum: no response yet from %s: retrying for up to %v\n", svc.RedactURLs(s.Server), s.Timeout)
	}).Stop
}

// warnIfNoLeader prints a notice to a terminal if the command is still running after NoticeAfter, and the cluster has no leader.
func (s *Session) warnIfNoLeader(c *client.Client) {
	if s.Alone || !stderrIsTerminal(s) {
		return
	}
	to := s.Err
	time.AfterFunc(NoticeAfter, func() {
		if status, err := c.Status(context.Background()); err == nil && status.GetLeader() == "" {
			fmt.Fprintf(to, "kvorum: the cluster has no leader: waiting up to %v for an election\n", s.Timeout)
		}
	})
}

// HintPrefix suggests --prefix after a permission was granted for a single key that ends with a slash.
func (s *Session) HintPrefix(key string) {
	if strings.HasSuffix(key, "/") {
		fmt.Fprintf(s.Err, "kvorum: %s is a single key here: add --prefix to grant access to all keys that begin with it\n", KeyText(key))
	}
}

// Warn prints a warning, such as one from package input, unless it is empty.
func (s *Session) Warn(warning string) {
	if warning != "" {
		s.Logf("warning: %s", warning)
	}
}

// NoticeAfter is how long a command waits silently before it prints what it is waiting for.
const NoticeAfter = time.Second

// SilentAfter is how long the fan-out may be silent before a warning.
const SilentAfter = 5 * time.Second

// LogWatchSilence reports that the fan-out is silent or, if err is nil, reachable again.
func (s *Session) LogWatchSilence(err error) {
	if err != nil {
		fmt.Fprintln(s.Err, "kvorum:", err)
	} else {
		fmt.Fprintln(s.Err, "kvorum: the watch fan-out is reachable again")
	}
}
