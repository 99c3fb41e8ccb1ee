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

// The values of --auto-compaction-mode, as in etcd. Without a mode, the form of the retention decides: a duration is periodic,
// and a number counts revisions.
const (
	modePeriodic = "periodic"
	modeRevision = "revision"
)

// hoursMax is the largest bare number in --auto-compaction-retention that causes a warning. Kvorum reads the number as revisions,
// but the user may have meant hours, as in etcd.
const hoursMax = 1000

// ParseRetention parses a duration ("1h"), a number of revisions ("10000") or "0". The mode "revision" requires a number. The
// mode "periodic" requires a duration, and reads a bare number as hours. The empty mode accepts both forms.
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

// warning returns a hint if the setting is probably a mistake, or "".
func (r Retention) warning(mode string) string {
	if mode != "" || r.Revisions == 0 || r.Revisions > hoursMax {
		return ""
	}
	return fmt.Sprintf("--auto-compaction-retention=%d counts revisions, not hours: for hours, as in etcd, use %dh or add --auto-compaction-mode=%s; for revisions, add --auto-compaction-mode=%s",
		r.Revisions, r.Revisions, modePeriodic, modeRevision)
}
