package embedded

import (
	"log/slog"

	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/system/tlslog"
)

// handshakeLogs are the logs of failed TLS handshakes, by nats-server's name for the listener.
type handshakeLogs map[string]*tlslog.Log

func newHandshakeLogs(log *slog.Logger) handshakeLogs {
	return handshakeLogs{
		"": tlslog.New(log, "nats"), "leafnode": tlslog.New(log, "leaf"),
		"route": tlslog.New(log, "route"), "websocket": tlslog.New(log, "websocket"),
	}
}

// take checks whether a line of the NATS server's log is about a failed TLS handshake. If so, it logs the failure and returns
// true.
func (h handshakeLogs) take(line string) bool {
	listener, address, reason, ok := natsx.FailedHandshake(line)
	if ok {
		h[listener].Failed(address, reason)
	}
	return ok
}
