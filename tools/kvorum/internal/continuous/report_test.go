package continuous

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// behind is a destination whose newest pages are not saved.
type behind struct {
	destination
	saved *kvpb.BackupPage
}

func (b behind) Last() *kvpb.BackupPage  { return &kvpb.BackupPage{Revision: 9, NextEntry: 9} }
func (b behind) Saved() *kvpb.BackupPage { return b.saved }

func TestUnsavedChangesAreNotReported(t *testing.T) {
	for _, saved := range []*kvpb.BackupPage{nil, {Revision: 8, NextEntry: 9}, {Revision: 9, NextEntry: 8}} {
		r := &recorder{dest: behind{saved: saved}, unreported: confirmation{revision: 9, nextEntry: 9, at: time.Now()}}
		r.reportIfSaved(t.Context())
		if !r.reportedAt.IsZero() {
			t.Errorf("reported with %v saved", saved)
		}
	}
}

// baseless is a destination that has saved everything, and whose newest base is two days old.
type baseless struct{ behind }

func (baseless) BaseDue(every time.Duration) bool { return every <= 48*time.Hour }

// The process is new, and has counted no failures: its predecessors have exited during the base.
func TestBackupWithAnOverdueBaseIsNotReported(t *testing.T) {
	dir := baseless{behind{saved: &kvpb.BackupPage{Revision: 9}}}
	r := &recorder{BaseEvery: 24 * time.Hour, dest: dir, health: &health{}, unreported: confirmation{revision: 9, at: time.Now()}}
	r.reportIfSaved(t.Context())
	if !r.reportedAt.IsZero() {
		t.Error("the cluster was told that the backup is good")
	}
}
