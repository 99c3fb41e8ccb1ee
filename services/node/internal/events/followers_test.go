package events

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

func horizon(compacted uint32) mvcc.Horizon {
	return mvcc.Horizon{Compacted: int64(compacted), DiscardTS: store.TS(compacted)}
}

func newHistory() (*History, *Followers) {
	r := NewFollowers()
	return NewHistory(horizon(10), r, slog.New(slog.DiscardHandler)), r
}

func TestHistoryIsReleasedAsFollowersAdvance(t *testing.T) {
	h, r := newHistory()
	now := time.Unix(1e9, 0)
	for _, step := range []struct {
		fanout, backup  int64
		compacted, want uint32
	}{
		{fanout: 15, backup: 30, compacted: 20, want: 10},
		{fanout: 19, backup: 30, compacted: 30, want: 10},
		{fanout: 50, backup: 25, compacted: 40, want: 20},
		{fanout: 50, backup: 39, compacted: 40, want: 30},
		{fanout: 50, backup: 40, compacted: 40, want: 40},
		{fanout: 50, backup: 5, compacted: 50, want: 50}, // the backup has lost its events already
	} {
		r.Polled("fan-out", api.End(step.fanout), now)
		r.Polled("backup", api.End(step.backup), now)
		got := h.Release(horizon(step.compacted), Disk{}, now)
		if got != horizon(step.want) {
			t.Fatalf("%+v: released up to %+v", step, got)
		}
	}
}

func TestBoundsOverrideAFollower(t *testing.T) {
	const size = 5 << 30
	for name, c := range map[string]struct {
		later, silent time.Duration
		disk          Disk
		want          uint32
	}{
		"within all bounds": {later: historyKeepMax, silent: FollowerSilenceMax, disk: Disk{StateBytes: size + historyGrowthMax}, want: 10},
		"silence":           {later: time.Minute, silent: FollowerSilenceMax + 1, want: 20},
		"time":              {later: historyKeepMax + 1, want: 20},
		"bytes":             {disk: Disk{StateBytes: size + historyGrowthMax + 1}, want: 20},
		"alarm":             {disk: Disk{Alarm: true}, want: 20},
	} {
		h, r := newHistory()
		now := time.Unix(1e9, 0)
		r.Polled("gateway", api.End(12), now)
		h.Release(horizon(20), Disk{StateBytes: size}, now)
		now = now.Add(c.later)
		r.Polled("gateway", api.End(13), now.Add(-c.silent))
		got := h.Release(horizon(20), c.disk, now)
		if got != horizon(c.want) {
			t.Errorf("%s: released up to %d, want %d", name, got.Compacted, c.want)
		}
	}
}

// Another node keeps the history too, whatever its clock shows.
func TestReportsReachOtherNodes(t *testing.T) {
	leader, now, skewed := NewFollowers(), time.Unix(1e9, 0), time.Unix(2e9, 0)
	h, other := newHistory()
	other.Polled("backup", api.End(11), skewed.Add(-5*time.Second))
	leader.Polled("backup", api.End(25), now.Add(-time.Second))
	other.Merge(leader.Reports(now), skewed)
	if h.Release(horizon(20), Disk{}, skewed) != horizon(20) || h.Release(horizon(30), Disk{}, skewed) != horizon(20) {
		t.Error("the other node does not use the backup's latest position")
	}
	if h.Releasable(skewed) || !h.Releasable(skewed.Add(FollowerSilenceMax)) {
		t.Error("the report does not expire with the backup's last poll")
	}
}

func TestRegistryIsBounded(t *testing.T) {
	r, now := NewFollowers(), time.Unix(1e9, 0)
	for i := range 2 * namedFollowersMax {
		r.Polled(fmt.Sprint(i), api.End(1), now)
	}
	full := len(r.Reports(now))
	now = now.Add(2 * FollowerSilenceMax)
	r.Polled(string(make([]byte, followerNameBytesMax+1)), api.End(1), now)
	r.Polled("new", api.End(1), now)
	if full != namedFollowersMax || len(r.Reports(now)) != 1 {
		t.Errorf("%d followers count at first, and then %v", full, r.Reports(now))
	}
}
