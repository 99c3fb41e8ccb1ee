package node

import (
	"fmt"
	"strconv"
	"time"
)

// Retention says which revisions automatic compaction keeps: those that are younger than Age, or the last Revisions. If both are
// 0, it keeps all revisions.
type Retention struct {
	Age       time.Duration
	Revisions int64
}

// The values of --auto-compaction-mode, as in etcd.
const (
	modePeriodic = "periodic"
	modeRevision = "revision"
)

// ParseRetention parses a duration ("1h"), a number of revisions ("10000") or "0". The mode "revision" requires a number. The
// mode "periodic" requires a duration, and reads a bare number as hours. The empty mode refuses a bare number other than 0,
// which may mean hours, as in etcd, or revisions.
func ParseRetention(mode, s string) (Retention, error) {
	n, notNumber := strconv.ParseInt(s, 10, 64)
	number := notNumber == nil && n >= 0
	d, notDuration := time.ParseDuration(s)
	duration := notDuration == nil && d >= time.Second
	switch mode {
	case "":
		if !number && !duration {
			return Retention{}, fmt.Errorf("--auto-compaction-retention: %q is neither a duration of at least 1s nor a number of revisions", s)
		}
		if number && n > 0 {
			return Retention{}, fmt.Errorf("--auto-compaction-retention: %d may mean hours or revisions: write %[1]dh, or add --auto-compaction-mode=%s", n, modeRevision)
		}
	case modePeriodic:
		if number {
			d, duration = time.Duration(n)*time.Hour, n <= int64(1<<63-1)/int64(time.Hour)
			number = false
		}
		if !duration {
			return Retention{}, fmt.Errorf("--auto-compaction-retention: %q is neither a duration of at least 1s nor a number of hours, as --auto-compaction-mode=%s requires", s, mode)
		}
	case modeRevision:
		if !number {
			return Retention{}, fmt.Errorf("--auto-compaction-retention: %q is not a number of revisions, as --auto-compaction-mode=%s requires", s, mode)
		}
	default:
		return Retention{}, fmt.Errorf("--auto-compaction-mode: %q is neither %s nor %s", mode, modePeriodic, modeRevision)
	}
	if number {
		return Retention{Revisions: n}, nil
	}
	return Retention{Age: d}, nil
}
