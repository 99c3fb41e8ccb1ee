package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/system/background"
)

func TestBackupYieldsOnlyToWrites(t *testing.T) {
	const ms = time.Millisecond
	for _, page := range []struct {
		name                        string
		written                     int64
		took, client, timeout, want time.Duration
	}{
		{"without writes", 0, 10 * ms, 0, time.Minute, 0},
		{"with writes", 1, 10 * ms, 0, time.Minute, 10 * ms},
		{"the client's time is part of the pause", 1, 10 * ms, 4 * ms, time.Minute, 6 * ms},
		{"a slow client", 1, 10 * ms, 20 * ms, time.Minute, 0},
		{"the request must not time out", 1, time.Hour, 0, 4 * time.Second, time.Second},
		{"the view must stay open", 1, time.Hour, 0, time.Hour, viewHeldFor / 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			var b backupsInProgress
			b.last.Store(&pageWork{time.Now().Add(-page.took), time.Now(), 7})
			time.Sleep(page.client)
			asked := time.Now()
			b.Pause(new(background.Budget), 7+page.written, page.timeout)
			if got := time.Since(asked); got != page.want {
				t.Errorf("%s: a pause of %v, want %v", page.name, got, page.want)
			}
		})
	}
}
