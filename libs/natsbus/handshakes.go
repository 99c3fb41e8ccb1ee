package natsbus

import (
	"log/slog"
	"regexp"
	"strings"

	"github.com/kvorum/kvorum/internal/tlslog"
)

// handshakeLogs are the logs of failed TLS handshakes, by nats-server's name for the listener.
type handshakeLogs map[string]*tlslog.Log

func newHandshakeLogs(log *slog.Logger) handshakeLogs {
	return handshakeLogs{
		"": tlslog.New(log, "nats"), "leafnode": tlslog.New(log, "leaf"),
		"route": tlslog.New(log, "route"), "websocket": tlslog.New(log, "websocket"),
	}
}

var handshakeLine = regexp.MustCompile(`(?s)^(\S+) - [a-z]+:[0-9]+ - TLS (?:(leafnode|route) )?handshake error: (.*)`)

// take logs a line of the server if it is about a failed handshake, and reports whether it was.
func (h handshakeLogs) take(line string) bool {
	if strings.HasPrefix(line, "websocket: TLS handshake error") {
		_, _ = h["websocket"].Write([]byte(line)) // never fails
		return true
	}
	m := handshakeLine.FindStringSubmatch(line)
	if m != nil {
		h[m[2]].Failed(m[1], m[3])
	}
	return m != nil
}
