// Package tlslog logs failed TLS handshakes with their cause. Anybody who can reach a listener can make handshakes fail, so the
// package limits the rate of its log lines.
package tlslog

import (
	"log/slog"
	"net"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	// In each time window, each combination of host and cause is logged once, and at most linesMax lines are logged in all.
	window   = time.Minute
	linesMax = 20
	// causeBytesMax truncates a cause, which can quote the peer's certificate.
	causeBytesMax = 512
)

// Log is the handshake log of one listener. It is safe for concurrent use.
type Log struct {
	log *slog.Logger

	mu         sync.Mutex
	start      time.Time       // when the current time window began
	logged     map[string]bool // the hosts and causes that were logged in the current time window
	suppressed int             // the failures that were not logged since the last line
}

// New returns the log of the named listener.
func New(log *slog.Logger, listener string) *Log {
	return &Log{log: log.With("listener", listener), logged: map[string]bool{}}
}

var (
	// digits matches the ports and times in an error text, which are ignored when two causes are compared.
	digits = regexp.MustCompile(`[0-9]+`)
	// httpLine is how net/http reports a failed handshake.
	httpLine = regexp.MustCompile(`(?s)TLS handshake error from (\S+): (.*)`)
)

// Failed logs a failed handshake with the peer at remote. A peer that just disconnects, as a TCP
// health check does, is logged at debug level.
func (l *Log) Failed(remote, cause string) {
	cause = cause[:min(len(cause), causeBytesMax)]
	attrs := []any{"remote", remote, "error", cause}
	if cause == "EOF" || strings.HasSuffix(cause, "connection reset by peer") {
		l.log.Debug("disconnected during the TLS handshake", attrs...)
		return
	}
	host, _, _ := net.SplitHostPort(remote) // malformed addresses count as one host
	suppressed, ok := l.admit(host + " " + digits.ReplaceAllString(cause, ""))
	if !ok {
		return
	}
	if suppressed > 0 {
		attrs = append(attrs, "suppressed", suppressed)
	}
	l.log.Warn("TLS handshake failed", attrs...)
}

func (l *Log) admit(key string) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.Sub(l.start) >= window {
		l.start = now
		clear(l.logged)
	}
	if l.logged[key] || len(l.logged) >= linesMax {
		l.suppressed++
		return 0, false
	}
	l.logged[key] = true
	suppressed, l.suppressed = l.suppressed, 0
	return suppressed, true
}

// Write logs a line of an http.Server's ErrorLog. Errors other than failed handshakes are logged at debug level.
func (l *Log) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if m := httpLine.FindStringSubmatch(text); m != nil {
		l.Failed(m[1], m[2])
	} else {
		l.log.Debug(text)
	}
	return len(line), nil
}
