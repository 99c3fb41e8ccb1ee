package tlslog

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l := New(slog.New(slog.NewTextHandler(&out, nil)), "test")
		expect := func(lines int, text string) {
			t.Helper()
			if got := out.String(); strings.Count(got, "\n") != lines || !strings.Contains(got, text) {
				t.Errorf("want %d lines with %q, got:\n%s", lines, text, got)
			}
			out.Reset()
		}
		l.Failed("10.0.0.1:1", "EOF")
		expect(0, "")
		for i := range 100 {
			fmt.Fprintf(l, "http: TLS handshake error from 10.0.0.1:%d: expired at %d\n", i, i)
		}
		expect(1, `remote=10.0.0.1:0 error="expired at 0"`)
		for i := range 100 {
			l.Failed(fmt.Sprintf("10.0.1.%d:1", i), "unknown authority")
		}
		expect(linesMax-1, "suppressed=99")
		time.Sleep(window)
		l.Failed("10.0.0.1:1", "expired at 1")
		expect(1, "suppressed=81")
	})
}
