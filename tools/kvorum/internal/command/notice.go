package command

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/svc"
	"github.com/kvorum/kvorum/tools/kvorum/internal/term"
)

// stderrIsTerminal also works for commands that do not call DetectTerminals.
func stderrIsTerminal(s *Session) bool { return s.ErrTerminal || term.Width(s.Err) > 0 }

// warnIfNoResponse prints that no server answers, unless it is stopped first.
func (s *Session) warnIfNoResponse() (stop func() bool) {
	if !stderrIsTerminal(s) {
		return func() bool { return false }
	}
	to := s.Err
	return time.AfterFunc(NoticeAfter, func() {
		fmt.Fprintf(to, "kvorum: no response yet from %s: retrying for up to %v\n", svc.RedactURLs(s.Server), s.Timeout)
	}).Stop
}

// warnIfNoLeader prints that the cluster has no leader, if the command still runs then and needs one.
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

// HintPrefix points to --prefix after a grant took a key that ends in "/" as a single key.
func (s *Session) HintPrefix(key string) {
	if strings.HasSuffix(key, "/") {
		fmt.Fprintf(s.Err, "kvorum: %s is a single key here: add --prefix to grant access to all keys that begin with it\n", KeyText(key))
	}
}

// Warn prints a warning of package userinput, if there is one.
func (s *Session) Warn(warning string) {
	if warning != "" {
		s.Logf("warning: %s", warning)
	}
}

// NoticeAfter is how long a command waits before it says why.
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
