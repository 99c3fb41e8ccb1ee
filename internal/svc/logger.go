package svc

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
)

// NewLogger returns a logger that writes text to w. level is the lowest level that is logged: debug, info, warn or error. Any
// other level is a usage error.
func NewLogger(w io.Writer, level string) (*slog.Logger, error) { return newLogger(w, level, "text") }

func newLogger(w io.Writer, level, format string) (*slog.Logger, error) {
	levels := map[string]slog.Level{
		"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError,
	}
	l, ok := levels[strings.ToLower(level)]
	if !ok {
		return nil, Usagef("--log-level %q: want debug, info, warn or error", level)
	}
	opts := &slog.HandlerOptions{Level: l}
	switch strings.ToLower(format) {
	case "text":
		return slog.New(slog.NewTextHandler(w, opts)), nil
	case "json":
		opts.ReplaceAttr = func(_ []string, a slog.Attr) slog.Attr {
			if a.Value.Kind() == slog.KindDuration { // a duration would otherwise be a number without a unit
				a.Value = slog.StringValue(a.Value.Duration().String())
			}
			return a
		}
		return slog.New(slog.NewJSONHandler(w, opts)), nil
	}
	return nil, Usagef("--log-format %q: want text or json", format)
}

// say prints a message regardless of the log level. It is plain text, unless the log is in JSON; then it is one more JSON line.
func say(w io.Writer, name, text string) {
	if _, ok := slog.Default().Handler().(*slog.JSONHandler); ok {
		slog.New(slog.NewJSONHandler(w, nil)).Error(text, "program", name)
		return
	}
	fmt.Fprintf(w, "%s: %s\n", name, text)
}
