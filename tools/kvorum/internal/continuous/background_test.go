package continuous

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/kvorum/kvorum/internal/backups"
	"github.com/kvorum/kvorum/internal/backups/encryption"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// startSlowBase runs a backup in segments until it has saved revision 8 during a base of revision 7.
func (c *fakeCluster) startSlowBase(takes time.Duration) (stop func() (int64, error)) {
	to := encryption.Recipients{must.In(c.t).Get(age.GenerateX25519Identity()).Recipient()}
	stop = c.start(Options{Recipients: to, SegmentEvery: time.Second, BaseEvery: 10 * time.Minute, KeepBases: 1})
	pass(10 * time.Minute)
	for range 2 {
		c.change(func() {
			c.baseTime = takes
			c.put(1, 0)
		})
		pass(2 * confirmEvery)
	}
	c.expectChains("6-8")
	c.expectHeld(7)
	return stop
}

func (c *fakeCluster) expectChains(want string) {
	c.t.Helper()
	source := must.In(c.t).Get(backups.Open(c.t.Context(), c.path, nil))
	defer source.Close()
	var got []string
	for _, r := range must.In(c.t).Get(source.List()) {
		got = append(got, fmt.Sprintf("%d-%d%s", r.Revision, r.LastRevision, r.Damage))
	}
	if strings.Join(got, " ") != want {
		c.t.Errorf("the chains are %v, want %s", got, want)
	}
}

func (c *fakeCluster) expectHeld(revision int64) {
	c.t.Helper()
	c.change(func() {
		if silence := time.Since(c.polledAt[revision]); silence > holdEvery {
			c.t.Errorf("the history after revision %d was last asked for %v ago", revision, silence)
		}
	})
}

func TestSegmentsContinueDuringABase(t *testing.T) {
	withCluster(t, func(t *testing.T, c *fakeCluster) {
		c.startSlowBase(time.Minute)
		c.change(func() {
			c.put(1, 0)
			c.withheld = 1 // so the new chain cannot catch up
		})
		pass(2 * time.Minute)
		c.expectChains("7-8")
		c.expectHeld(7)
		c.change(func() { c.withheld = 0 })
		pass(confirmEvery)
		c.change(func() {
			if c.polledAt[farFuture].Before(c.polledAt[7]) {
				t.Error("the history since the base is still held")
			}
		})
	})
}

func TestBaseOutlastsTheSpareSegments(t *testing.T) {
	withCluster(t, func(_ *testing.T, c *fakeCluster) {
		c.startSlowBase(8 * time.Minute)
		for range 500 {
			c.change(func() { c.put(1, 0) })
			pass(time.Second)
		}
		pass(confirmEvery)
		c.expectChains("7-508")
	})
}

func TestBaseWithoutItsHistoryIsDropped(t *testing.T) {
	withCluster(t, func(_ *testing.T, c *fakeCluster) {
		c.startSlowBase(time.Minute)
		c.change(func() { c.compacted = 8 })
		pass(time.Minute)
		c.change(func() { c.put(1, 0) })
		pass(confirmEvery)
		c.expectChains("6-9")
	})
}

func TestStopDuringABase(t *testing.T) {
	withCluster(t, func(t *testing.T, c *fakeCluster) {
		if revision, err := c.startSlowBase(time.Minute)(); revision != 8 || err != nil {
			t.Errorf("revision %d: %v", revision, err)
		}
		c.expectChains("6-8")
	})
}

func TestBlockedBackupHoldsItsHistory(t *testing.T) {
	withCluster(t, func(_ *testing.T, c *fakeCluster) {
		c.baseTime = time.Hour
		c.start(Options{})
		pass(time.Minute)
		c.expectHeld(6)
	})
}
