package raftnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/store"
)

// watchedLog reports corrupt entries that Raft reads. Raft itself would silently send a snapshot instead of those entries, and
// the damage would go unnoticed.
type watchedLog struct {
	store.Log
	damaged func(error)
}

// Entries implements raft.Storage.
func (l watchedLog) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	entries, err := l.Log.Entries(lo, hi, maxSize)
	if errors.Is(err, store.ErrCorrupt) {
		l.damaged(err)
	}
	return entries, err
}

// raftLogger writes Raft's messages to the node's log. Raft's info messages are logged at the debug level. Its fatal errors
// panic, so that the node stops before it acknowledges anything wrong.
type raftLogger struct{ log *slog.Logger }

func (l raftLogger) write(level slog.Level, format string, v []any) {
	if l.log.Enabled(context.Background(), level) {
		l.log.Log(context.Background(), level, "raft: "+fmt.Sprintf(format, v...))
	}
}

func (l raftLogger) Debug(v ...any)                   { l.write(slog.LevelDebug, "%s", []any{fmt.Sprint(v...)}) }
func (l raftLogger) Debugf(format string, v ...any)   { l.write(slog.LevelDebug, format, v) }
func (l raftLogger) Info(v ...any)                    { l.write(slog.LevelDebug, "%s", []any{fmt.Sprint(v...)}) }
func (l raftLogger) Infof(format string, v ...any)    { l.write(slog.LevelDebug, format, v) }
func (l raftLogger) Warning(v ...any)                 { l.write(slog.LevelWarn, "%s", []any{fmt.Sprint(v...)}) }
func (l raftLogger) Warningf(format string, v ...any) { l.write(slog.LevelWarn, format, v) }
func (l raftLogger) Error(v ...any)                   { l.write(slog.LevelError, "%s", []any{fmt.Sprint(v...)}) }
func (l raftLogger) Errorf(format string, v ...any)   { l.write(slog.LevelError, format, v) }
func (l raftLogger) Fatal(v ...any)                   { panic("raft: " + fmt.Sprint(v...)) }
func (l raftLogger) Fatalf(format string, v ...any)   { panic("raft: " + fmt.Sprintf(format, v...)) }
func (l raftLogger) Panic(v ...any)                   { panic("raft: " + fmt.Sprint(v...)) }
func (l raftLogger) Panicf(format string, v ...any)   { panic("raft: " + fmt.Sprintf(format, v...)) }
