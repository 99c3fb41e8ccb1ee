package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/must"
)

func stop(l *fileLog) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	l.Run(ctx)
}

// account checks that each gap in the records, which are numbered by Revision from 1, is
// reported exactly where it is. It returns how many records were lost.
func account(t *testing.T, file []byte, added int64) (lost int64) {
	t.Helper()
	var seen int64
	for line := range bytes.Lines(file) {
		var r logRecord
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		lost += r.Lost
		if r.Operation == "lost" {
			continue
		}
		seen++
		if r.Revision != seen+lost {
			t.Fatalf("record %d follows %d written and %d lost ones", r.Revision, seen-1, lost)
		}
	}
	if seen+lost != added {
		t.Fatalf("%d written and %d lost of %d records", seen, lost, added)
	}
	return lost
}

func TestFailedWritesAreCounted(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var file bytes.Buffer
	l := newFileLog("", slog.New(slog.DiscardHandler))
	l.write = func(lines []byte) (int, error) {
		if random.IntN(3) == 0 {
			return file.Write(lines)
		}
		n := random.IntN(len(lines))
		file.Write(lines[:bytes.LastIndexByte(lines[:n], '\n')+1])
		return n, syscall.ENOSPC
	}
	for i := range int64(1000) {
		l.Add(logRecord{Revision: i + 1})
		for random.IntN(3) == 0 {
			l.flush()
		}
	}
	l.write = file.Write
	stop(l)
	if account(t, file.Bytes(), 1000) == 0 {
		t.Error("no write failed")
	}
}

func TestOverflowIsCounted(t *testing.T) {
	for subject, room := range map[string]int64{"": queueRecordsMax, strings.Repeat("x", queueBytesMax/4): 4} {
		var file bytes.Buffer
		l := newFileLog("", slog.New(slog.DiscardHandler))
		l.write = file.Write
		for i := range room + 3 {
			l.Add(logRecord{Revision: i + 1, Subject: subject})
		}
		stop(l)
		if lost := account(t, file.Bytes(), room+3); lost != 3 {
			t.Errorf("%d records lost, want 3", lost)
		}
	}
}

func TestLossIsLoggedAtShutdown(t *testing.T) {
	var messages bytes.Buffer
	l := newFileLog(filepath.Join(t.TempDir(), "missing", "audit"), slog.New(slog.NewTextHandler(&messages, nil)))
	l.Add(logRecord{})
	l.Add(logRecord{})
	stop(l)
	if !strings.Contains(messages.String(), "lost=2") {
		t.Errorf("no count in %s", &messages)
	}
}

// A file size limit, in a child process, cuts a write short as a full disk does.
func TestPartialLineIsRemoved(t *testing.T) {
	const variable = "KVORUM_TEST_AUDIT_FILE"
	if path := os.Getenv(variable); path != "" {
		must.OK(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: 8, Max: 8}))
		if _, err := appendLines(path, []byte("first\nsecond\n")); err == nil {
			t.Fatal("the write did not fail")
		}
		os.Exit(0) // coverage data would exceed the limit
	}
	path := filepath.Join(t.TempDir(), "audit")
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), variable+"="+path)
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if file, err := os.ReadFile(path); string(file) != "first\n" {
		t.Errorf("the file has %q, %v", file, err)
	}
}
