package continuous

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/backups/backup"
	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestFailingBasesAreUnhealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{feed: &fakeCluster{}, dest: overdue{}, health: &health{}, log: slog.New(slog.DiscardHandler), stderr: io.Discard}
		saveBase := func(result error) {
			r.save = func(context.Context, Base) (backup.Summary, error) { return backup.Summary{}, result }
			_ = r.writeBase(t.Context())
		}
		ready := func(when string, want bool) {
			t.Helper()
			if err := r.health.ready(t.Context()); (err == nil) != want {
				t.Errorf("%s: %v", when, err)
			}
		}
		ready("before the backup is open", false)
		r.health.advance(time.Now())
		for range baseFailuresMax {
			ready("after few failures", true)
			saveBase(objstore.ErrRemote)
		}
		ready("after repeated failures", false)
		r.unreported = confirmation{revision: 9, at: time.Now()}
		r.reportIfSaved(t.Context())
		if !r.reportedAt.IsZero() {
			t.Error("the cluster was told that the backup is good")
		}
		saveBase(nil)
		ready("after a base", true)
		time.Sleep(stalledEvery)
		ready("without progress", false)
	})
}

func TestLagCountsWhatIsNotSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &health{startedAt: time.Now()}
		saved := &kvpb.BackupPage{Revision: 9, TimeMillis: time.Now().Add(-time.Hour).UnixMilli()}
		for _, step := range []struct {
			name      string
			saved     *kvpb.BackupPage
			confirmed int64
			want      time.Duration
		}{
			{"no base", nil, 9, time.Minute},
			{"an old backup", saved, 10, 62 * time.Minute},
			{"an idle cluster", saved, 9, 0},
			{"an unsaved change", saved, 10, time.Minute},
			{"a clock that is ahead", &kvpb.BackupPage{TimeMillis: time.Now().Add(time.Hour).UnixMilli()}, 10, 2 * time.Minute},
		} {
			time.Sleep(time.Minute)
			h.recordSaved(step.saved, confirmation{at: time.Now(), revision: step.confirmed})
			if _, lag := h.saved(); lag != step.want {
				t.Errorf("%s: the lag is %v, want %v", step.name, lag, step.want)
			}
		}
	})
}
