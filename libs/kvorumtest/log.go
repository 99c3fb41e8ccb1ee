package kvorumtest

import (
	"log/slog"
	"sync"
	"testing"
)

// logBytes is how much of the end of the log a failed test prints.
const logBytes = 16 << 10

// logTail keeps the end of a log. Unlike the test's own log, it may be written to after the test has ended.
type logTail struct {
	mu   sync.Mutex
	text []byte
}

func (l *logTail) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, p...)
	l.text = l.text[max(len(l.text)-logBytes, 0):]
	return len(p), nil
}

// newLog returns a logger whose warnings and errors are printed if the test fails.
func newLog(t testing.TB) *slog.Logger {
	var l logTail
	t.Cleanup(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if t.Failed() && len(l.text) > 0 {
			t.Logf("kvorumtest: the cluster's log:\n%s", l.text)
		}
	})
	return slog.New(slog.NewTextHandler(&l, &slog.HandlerOptions{Level: slog.LevelWarn}))
}
