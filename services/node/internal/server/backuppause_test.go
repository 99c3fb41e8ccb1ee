package server

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/flow/wait"
)

func TestBackupYieldsOnlyToWrites(t *testing.T) {
	var b backups
	var now int64
	for i, page := range []struct {
		took, client time.Duration
		revision     int64
		want         time.Duration
	}{
		{10, 0, 1, 10}, {10, 0, 1, 0}, {10, 4, 2, 6}, {10, 20, 3, 0}, {time.Hour, 0, 4, wait.PauseMax},
	} {
		b.worked(now, now+int64(page.took), page.revision)
		now += int64(page.took + page.client)
		pause := max(b.pauseLeft(now), 0)
		if pause != page.want {
			t.Errorf("page %d is followed by a pause of %v, want %v", i, pause, page.want)
		}
		now += int64(pause)
	}
}
