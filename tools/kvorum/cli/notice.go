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

// Somebody at a terminal is told after noticeAfter why nothing happens. Scripts have the
// error in the end.

// watched tells whether Err is a terminal, also where kvorum lock leaves it as it is.
func (s *session) watched() bool { return s.errTerminal || term.Width(s.Err) > 0 }

// noticeSilence tells that no server answers, unless it is stopped before.
func (s *session) noticeSilence() (stop func() bool) {
	if !s.watched() {
		return func() bool { return false }
	}
	to := s.Err
	return time.AfterFunc(noticeAfter, func() {
		fmt.Fprintf(to, "kvorum: no response yet from %s: retrying for up to %v\n", svc.RedactURLs(s.server), s.timeout)
	}).Stop
}

// noticeNoLeader tells that the cluster has no leader, if the command still runs then.
func (s *session) noticeNoLeader(c *client.Client) {
	if !s.watched() {
		return
	}
	to := s.Err
	time.AfterFunc(noticeAfter, func() {
		if status, err := c.Status(context.Background()); err == nil && status.GetLeader() == "" {
			fmt.Fprintf(to, "kvorum: the cluster has no leader: waiting up to %v for an election\n", s.timeout)
		}
	})
}

// hintPrefix points to --prefix after a command took a key that ends in "/" as a single key.
func (s *session) hintPrefix(key, action string) {
	if strings.HasSuffix(key, "/") {
		fmt.Fprintf(s.Err, "kvorum: %s is a single key here: add --prefix to %s all keys that begin with it\n", keyText(key), action)
	}
}
