package continuous

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestStalledBackupKeepsLogging(t *testing.T) {
	var out strings.Builder
	r := &recorder{log: slog.New(slog.NewTextHandler(&out, nil)), advancedAt: time.Now()}
	for silent := time.Duration(0); silent < 3*stalledEvery; silent += writeEvery {
		r.warnIfStalled(r.advancedAt.Add(silent), errors.New("bad certificate"))
	}
	if strings.Count(out.String(), "bad certificate") != 2 {
		t.Errorf("want the cause twice:\n%s", &out)
	}
}

// failingSync is an empty destination whose disk fails.
type failingSync struct {
	destination
	err error
}

func (failingSync) Last() *kvpb.BackupPage { return &kvpb.BackupPage{} }
func (d failingSync) Sync() error          { return d.err }

func TestFailedSyncIsReported(t *testing.T) {
	want := errors.New("input/output error")
	r := &recorder{dest: failingSync{err: want}}
	if err := r.writePending(t.Context()); !errors.Is(err, want) {
		t.Errorf("writePending returned %v, want %v", err, want)
	}
}

func TestFastClockOfTheClusterDoesNotDatePages(t *testing.T) {
	p := &kvpb.BackupPage{}
	before := time.Now()
	advanceTime(p, before.Add(24*time.Hour).UnixNano())
	if p.TimeMillis < before.UnixMilli() || p.TimeMillis > time.Now().UnixMilli() {
		t.Errorf("the page has the time %v, want that of this machine", time.UnixMilli(p.TimeMillis))
	}
}
