package follow

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/backups/objstore"
	"github.com/kvorum/kvorum/libs/backup"
)

func TestFailingBasesAreUnhealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &following{dir: overdue{}, health: &health{}, log: slog.New(slog.DiscardHandler), stderr: io.Discard}
		saveBase := func(result error) {
			f.save = func(context.Context, Base) (backup.Summary, error) { return backup.Summary{}, result }
			_ = f.writeBase(t.Context())
		}
		ready := func(when string, want bool) {
			t.Helper()
			if err := f.health.ready(t.Context()); (err == nil) != want {
				t.Errorf("%s: %v", when, err)
			}
		}
		ready("before the backup is open", false)
		f.health.advance(time.Now())
		for range baseFailuresMax {
			ready("after few failures", true)
			saveBase(objstore.ErrRemote)
		}
		ready("after repeated failures", false)
		f.unsaved = confirmation{revision: 9, at: time.Now()}
		f.report(t.Context())
		if !f.reported.IsZero() {
			t.Error("the cluster was told that the backup is good")
		}
		saveBase(nil)
		ready("after a base", true)
		time.Sleep(stalledEvery)
		ready("without progress", false)
	})
}
