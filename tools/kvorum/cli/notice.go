package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/libs/svc"
	"github.com/kvorum/kvorum/tools/kvorum/cli/internal/term"
)

// stderrIsTerminal also works for commands that do not call detectTerminals.
func stderrIsTerminal(s *session) bool { return s.errTerminal || term.Width(s.Err) > 0 }

// warnIfNoResponse prints that no server answers, unless it is stopped first.
func (s *session) warnIfNoResponse() (stop func() bool) {
	if !stderrIsTerminal(s) {
		return func() bool { return false }
	}
	to := s.Err
	return time.AfterFunc(noticeAfter, func() {
		fmt.Fprintf(to, "kvorum: no response yet from %s: retrying for up to %v\n", svc.RedactURLs(s.server), s.timeout)
	}).Stop
}

// warnIfNoLeader prints that the cluster has no leader, if the command still runs then and needs one.
func (s *session) warnIfNoLeader(c *client.Client) {
	if s.alone || !stderrIsTerminal(s) {
		return
	}
	to := s.Err
	time.AfterFunc(noticeAfter, func() {
		if status, err := c.Status(context.Background()); err == nil && status.GetLeader() == "" {
			fmt.Fprintf(to, "kvorum: the cluster has no leader: waiting up to %v for an election\n", s.timeout)
		}
	})
}

// hintPrefix points to --prefix after a grant took a key that ends in "/" as a single key.
func (s *session) hintPrefix(key string) {
	if strings.HasSuffix(key, "/") {
		fmt.Fprintf(s.Err, "kvorum: %s is a single key here: add --prefix to grant access to all keys that begin with it\n", keyText(key))
	}
}

// warn prints a warning of package userinput, if there is one.
func (s *session) warn(warning string) {
	if warning != "" {
		s.logf("warning: %s", warning)
	}
}

// noticeAfter is how long a command waits before it says why.
const noticeAfter = time.Second

// silentAfter is how long the fan-out may be silent before a warning.
const silentAfter = 5 * time.Second

func (s *session) logWatchSilence(err error) {
	if err != nil {
		fmt.Fprintln(s.Err, "kvorum:", err)
	} else {
		fmt.Fprintln(s.Err, "kvorum: the watch fan-out is reachable again")
	}
}
