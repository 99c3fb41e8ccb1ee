package continuous

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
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
		r := &recorder{BaseEvery: 24 * time.Hour, feed: &fakeCluster{t: t}, dest: overdue{}, baseDue: true, health: &health{}, progress: func() {}}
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

// Clients that poll a lock add journal entries all the time, and no revision.
func TestBaseMayBeAheadOfTheJournal(t *testing.T) {
	withCluster(t, func(t *testing.T, c *fakeCluster) {
		c.start(Options{BaseEvery: time.Second})
		pass(2 * time.Second)
		var granted time.Time
		c.change(func() {
			c.put(1, 0)
			c.beforeBase = func() {
				granted = time.Now()
				c.log(&kvpb.JournalEntry{Lease: &kvpb.BackupLease{Id: 1, TtlMillis: 1000}, TimeNanos: granted.UnixNano()})
			}
		})
		pass(2 * confirmEvery)
		c.expectBases(6, 7)
		chains := must.In(t).Get(backup.Summaries(c.path))
		if len(chains) != 2 || !chains[0].LastTime.Equal(granted) || !chains[1].Time.Equal(granted) {
			t.Errorf("the chains do not meet at %v: %+v", granted, chains)
		}
	})
}
