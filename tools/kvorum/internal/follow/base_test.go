package follow

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/backup"
)

// overdue is a destination that is up to date, and whose base is old.
type overdue struct {
	destination
	needsBase bool
}

func (overdue) Last() *kvpb.BackupPage {
	return &kvpb.BackupPage{Revision: 9, NextEntry: 9, TimeMillis: time.Now().UnixMilli()}
}
func (o overdue) Saved() *kvpb.BackupPage  { return o.Last() }
func (o overdue) NeedsBase() bool          { return o.needsBase }
func (overdue) Sync() error                { return nil }
func (overdue) BaseDue(time.Duration) bool { return true }

func TestLostBaseIsReplacedBeforeAnyReport(t *testing.T) {
	r := &recorder{dest: overdue{needsBase: true}}
	if err := r.tick(t.Context()); !errors.Is(err, errBaseDue) {
		t.Errorf("got %v", err)
	}
}

func TestFailedBaseIsNotRepeatedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{Options: Options{BaseEvery: 24 * time.Hour}, dest: overdue{}, baseDue: true, health: &health{}, progress: func() {}}
		r.save = func(context.Context, Base) (backup.Summary, error) { return backup.Summary{}, objstore.ErrRemote }
		due := func() bool {
			r.unreached, r.reportedAt, r.metadataAt = confirmation{revision: 9, at: time.Now()}, time.Now(), time.Now()
			return errors.Is(r.tick(t.Context()), errBaseDue)
		}
		if err := r.writeBase(t.Context()); !errors.Is(err, objstore.ErrRemote) || due() {
			t.Errorf("it is due again after %v", err)
		}
		time.Sleep(baseRetryMax)
		if !due() {
			t.Error("it is never due again")
		}
	})
}

// A chain that began with such a base would lack the journal entries between the old chain and the base.
func TestBaseAheadOfTheJournalIsDropped(t *testing.T) {
	r := &recorder{dest: overdue{}, baseDue: true, health: &health{}, stderr: io.Discard}
	var verdict error
	r.save = func(_ context.Context, b Base) (backup.Summary, error) {
		written := backup.Summary{NextEntry: b.At.NextEntry + 1}
		verdict = b.Check(&written)
		return written, verdict
	}
	err := r.writeBase(t.Context())
	if !errors.Is(verdict, errBaseTooNew) || err != nil || r.baseDue || r.gap {
		t.Errorf("the check returned %v and writeBase %v, with baseDue %t and gap %t", verdict, err, r.baseDue, r.gap)
	}
}
