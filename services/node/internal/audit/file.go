package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"time"

	"github.com/kvorum/kvorum/libs/shared/wait"
)

const (
	// New records are dropped while this many records or bytes are waiting to be written to the file.
	queueRecordsMax = 20_000
	queueBytesMax   = 32 << 20
	// retryInterval is how often an idle log tries to report lost records.
	retryInterval = time.Second
)

// fileLog queues records and appends them to a file.
type fileLog struct {
	write  func([]byte) (int, error)
	logger *slog.Logger
	wake   wait.Signal

	mu      sync.Mutex
	queue   []logRecord
	bytes   int
	dropped int64 // the number of records dropped since those in queue were added

	// Owned by Run.
	lost    int64 // lost records that the file does not report yet
	failing bool
}

// newFileLog returns a log that appends to path and reports its own failures to logger.
func newFileLog(path string, logger *slog.Logger) *fileLog {
	write := func(lines []byte) (int, error) { return appendLines(path, lines) }
	return &fileLog{write: write, logger: logger, wake: wait.NewSignal()}
}

// Add timestamps a record and queues it. Any goroutine may call it.
func (l *fileLog) Add(r logRecord) {
	r.Time = timestamp()
	l.mu.Lock()
	if len(l.queue) < queueRecordsMax && l.bytes < queueBytesMax {
		l.queue, l.bytes = append(l.queue, r), l.bytes+r.size()
	} else {
		l.dropped++
	}
	l.mu.Unlock()
	l.wake.Notify()
}

// Run writes records until ctx ends, and then those that are still queued.
func (l *fileLog) Run(ctx context.Context) {
	retry := time.NewTicker(retryInterval)
	defer retry.Stop()
	for ctx.Err() == nil {
		l.flush()
		select {
		case <-l.wake:
		case <-retry.C:
		case <-ctx.Done():
		}
	}
	l.flush()
	l.flush() // writes the count of records that were dropped after the last batch
	if l.lost > 0 {
		l.logger.Error("the audit log is incomplete", "lost", l.lost)
	}
}

// flush writes the queued records to the file. The first of them carries l.lost, the number of records that were lost earlier.
// l.lost is cleared only once that record is in the file.
func (l *fileLog) flush() {
	l.mu.Lock()
	records, dropped := l.queue, l.dropped
	l.queue, l.bytes, l.dropped = nil, 0, 0
	l.mu.Unlock()
	queued := len(records)
	if queued == 0 {
		if l.lost == 0 {
			return
		}
		records = []logRecord{{Time: timestamp(), Operation: "lost"}}
	}
	records[0].Lost = l.lost
	lines := encode(records)
	n, err := l.write(lines)
	switch {
	case err != nil && !l.failing:
		l.logger.Error("the audit log cannot be written: records are dropped and counted", "error", err)
	case err == nil && l.failing:
		l.logger.Warn("the audit log is writable again", "lost", l.lost)
	}
	l.failing = err != nil
	written := bytes.Count(lines[:n], []byte("\n"))
	if written > 0 {
		l.lost = 0
	}
	l.lost += int64(max(0, queued-written)) + dropped
}

func encode(records []logRecord) []byte {
	var lines bytes.Buffer
	out := json.NewEncoder(&lines)
	out.SetEscapeHTML(false)
	for i := range records {
		if err := out.Encode(&records[i]); err != nil {
			panic(err) // cannot happen: a record has only strings and numbers
		}
	}
	return lines.Bytes()
}

func timestamp() string { return time.Now().UTC().Format(time.RFC3339Nano) }
