package continuous

import (
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func expectError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("the backup ended with %v, want %q", err, text)
	}
}

// This is the example in the comment of writePending.
func TestEntriesStandBetweenTheirRevisions(t *testing.T) {
	withCluster(t, func(t *testing.T, c *fakeCluster) {
		c.start(Options{})
		c.change(func() {
			c.put(1, 0)
			c.log(&kvpb.JournalEntry{Lease: &kvpb.BackupLease{Id: 1, TtlMillis: 1000}})
			c.put(1, 0)
			c.log(&kvpb.JournalEntry{Lease: &kvpb.BackupLease{Id: 2, TtlMillis: 1000}})
			c.put(1, 0)
			c.log(&kvpb.JournalEntry{Command: []byte("between two revisions")})
			c.put(1, 0)
			c.put(1, 0)
			c.log(&kvpb.JournalEntry{Lease: &kvpb.BackupLease{Id: 1}})
			c.put(1, 0)
			c.log(&kvpb.JournalEntry{Lease: &kvpb.BackupLease{Id: 2}})
			c.withheld = 1
		})
		want := []string{"7.0 8.0 #3 #4 L1 L2", "9.0 #5", "10.0 11.0 #6"}
		pass(writeEvery)
		c.expectPages(want...)
		c.change(func() { c.withheld = 0 })
		pass(writeEvery)
		c.expectPages(append(want, "12.0 #7")...)
	})
}

func TestStoppedBackupHasWholeRevisionsAndResumes(t *testing.T) {
	withCluster(t, func(t *testing.T, c *fakeCluster) {
		stop := c.start(Options{})
		c.change(func() {
			c.put(1, 0)
			c.put(3, 0)
			c.withheld = 1
		})
		pass(writeEvery / 2)
		revision := must.In(t).Get(stop())
		if revision != 7 {
			t.Errorf("the backup ends at revision %d, want 7", revision)
		}
		c.expectPages("7.0")

		c.change(func() { c.withheld = 0 })
		c.start(Options{})
		pass(writeEvery)
		c.expectPages("7.0", "8.0 8.1 8.2")
		c.expectBases(6)
	})
}

func TestHoleInTheJournalEndsTheBackup(t *testing.T) {
	withCluster(t, func(t *testing.T, c *fakeCluster) {
		stop := c.start(Options{})
		c.change(func() {
			c.nextEntry++
			c.log(&kvpb.JournalEntry{Swept: true})
			c.put(1, 0)
		})
		pass(writeEvery)
		expectError(t, must.Err(stop()), "entry 3 of the cluster's journal does not follow")
		c.expectPages()
	})
}

func TestAnswerOfAnotherClusterIsRefused(t *testing.T) {
	r := &recorder{cluster: &fakeCluster{uid: "second"}, uid: "first"}
	expectError(t, must.Err(r.ask(t.Context(), &kvpb.BackupRequest{WithoutKeys: true})), "belongs to another cluster")
}

func TestBackupWaitsForTheClusterVersion(t *testing.T) {
	withCluster(t, func(t *testing.T, c *fakeCluster) {
		c.nextEntry = 0
		c.start(Options{})
		pass(confirmEvery)
		c.expectBases()
		c.change(func() { c.nextEntry = 1 })
		pass(writeEvery)
		c.expectBases(6)
	})
}

func TestCompactionStartsANewChain(t *testing.T) {
	withCluster(t, func(t *testing.T, c *fakeCluster) {
		c.start(Options{})
		c.change(func() {
			c.put(1, 0)
			c.put(1, 0)
			c.compacted = c.revision
		})
		pass(writeEvery)
		c.change(func() { c.put(1, 0) })
		pass(2 * writeEvery)
		c.expectBases(6, 8)
		c.expectPages("9.0")
	})
}

func TestScheduledBaseLeavesNoGap(t *testing.T) {
	withCluster(t, func(t *testing.T, c *fakeCluster) {
		c.start(Options{BaseEvery: 2 * time.Second})
		pass(3 * time.Second)
		c.change(func() { c.put(1, 0) })
		// The cluster is ahead of the backup when the next confirmation is reached and the base is due.
		pass(confirmEvery - 3*time.Second + time.Millisecond)
		c.change(func() {
			c.put(1, 0)
			c.withheld = 1
		})
		pass(2 * writeEvery)
		c.change(func() { c.withheld = 0 })
		pass(2 * writeEvery)
		c.change(func() {
			if len(c.bases) < 2 || c.bases[1] != 7 {
				t.Errorf("the bases have the revisions %v, want 7 after 6", c.bases)
			}
		})
	})
}

func TestAnotherClusterIsNeverAppended(t *testing.T) {
	withCluster(t, func(t *testing.T, c *fakeCluster) {
		stop := c.start(Options{})
		c.change(func() {
			c.uid = "second"
			c.put(1, 0)
		})
		pass(writeEvery)
		expectError(t, must.Err(stop()), "belongs to another cluster")
		stop = c.start(Options{})
		pass(writeEvery)
		expectError(t, must.Err(stop()), "belongs to another cluster")
		c.expectPages()
	})
}

func TestOnlyConfirmedIdlenessIsProgress(t *testing.T) {
	withCluster(t, func(t *testing.T, c *fakeCluster) {
		stop := c.start(Options{StallTimeout: 8 * time.Second})
		pass(20 * time.Second)
		must.OK(t, must.Err(stop()))
		if c.reports != 1 {
			t.Errorf("the backup was reported as good %d times, want 1", c.reports)
		}

		stop = c.start(Options{StallTimeout: 8 * time.Second})
		c.change(func() { c.noQuorum = true }) // the feed goes on answering
		pass(20 * time.Second)
		expectError(t, must.Err(stop()), "has made no progress for 8s")
	})
}
