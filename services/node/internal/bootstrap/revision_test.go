package bootstrap

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestNextRevision(t *testing.T) {
	start := time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	const day = 24 * time.Hour
	const afterADay = 8_640_000_000
	for name, c := range map[string]struct {
		backup, bump   int64
		sinceStart     time.Duration
		want           int64
		byClock, warns bool
	}{
		"the default":               {backup: 5, bump: BumpByClock, sinceStart: day, want: afterADay, byClock: true},
		"a millisecond later":       {backup: 5, bump: BumpByClock, sinceStart: day + time.Millisecond, want: afterADay + 100, byClock: true},
		"a clock before 2026":       {backup: 5, bump: BumpByClock, sinceStart: -day, want: 1_000_000_005, warns: true},
		"a backup at the clock":     {backup: afterADay, bump: BumpByClock, sinceStart: day, want: afterADay + 1e9, warns: true},
		"the last with 14 digits":   {backup: 5, bump: BumpByClock, sinceStart: 1e9*time.Second - time.Millisecond, want: 1e14 - 100, byClock: true},
		"a clock with 15 digits":    {backup: 5, bump: BumpByClock, sinceStart: 1e9 * time.Second, want: 1_000_000_005, warns: true},
		"no bump":                   {backup: 5, bump: 0, sinceStart: day, want: 5},
		"a bump below the clock":    {backup: 5, bump: 2e9, sinceStart: day, want: 2_000_000_005, warns: true},
		"a bump that ends above it": {backup: afterADay - 1, bump: 2, sinceStart: day, want: afterADay + 1},
	} {
		t.Run(name, func(t *testing.T) {
			var log strings.Builder
			defer slog.SetDefault(slog.Default())
			slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
			next, used := nextRevision(c.backup, c.bump, start.Add(c.sinceStart))
			must.Equal(t, next, c.want)
			must.Equal(t, !used.IsZero(), c.byClock)
			must.Equal(t, strings.Contains(log.String(), "level=WARN"), c.warns)
		})
	}
}

func TestRestoredTerm(t *testing.T) {
	const clock = 30_000_000
	for name, c := range map[string]struct {
		backup, want uint64
		saved, now   int64 // in seconds since 2026
	}{
		"the first restore":                {backup: 2, saved: clock - 60, now: clock, want: clock},
		"the same backup, a minute later":  {backup: 2, saved: clock - 60, now: clock + 60, want: clock + 60},
		"a backup of the restored cluster": {backup: clock + 3, saved: clock + 30, now: clock + 60, want: clock + 60},
		"a backup right after a restore":   {backup: clock + 1, saved: clock, now: clock, want: clock + 2},
		"a term ahead of the clock":        {backup: clock + 1e6, saved: clock, now: clock + 60, want: clock + 1e6 + 61},
		"that backup, a minute later":      {backup: clock + 1e6, saved: clock, now: clock + 120, want: clock + 1e6 + 121},
		"a backup from before 2026":        {backup: 2, saved: -60, now: clock, want: clock},
		"a clock behind the backup's time": {backup: 2, saved: clock + 60, now: clock, want: clock},
		"a clock behind its time and term": {backup: clock, saved: clock + 60, now: clock, want: clock + 1e6},
		"a clock before 2026":              {backup: 2, saved: clock, now: -60, want: 1_000_002},
		"a clock at the fan-outs' epoch":   {backup: 2, saved: clock, now: 1e9, want: 1_000_002},
	} {
		t.Run(name, func(t *testing.T) {
			page := &kvpb.BackupPage{Term: c.backup, TimeMillis: clockStartMillis + 1000*c.saved}
			must.Equal(t, restoredTerm(page, time.UnixMilli(clockStartMillis+1000*c.now)), c.want)
		})
	}
}
