package backup

import (
	"os"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// BaseDue reports whether a new base should be written: the backup's last page is at least the duration every later than its
// newest base. The current .events file must also have a revision, because files are named by revision.
func (d *Dir) BaseDue(every time.Duration) bool {
	return d.f != nil && d.last.Revision > d.after && d.last.TimeMillis-d.baseMillis >= every.Milliseconds()
}

// Prune removes all but the newest keep bases, with their events, and returns how many it
// removed. It always keeps one. Each chain of files is removed from its end, so an
// interruption leaves a valid backup.
func (d *Dir) Prune(keep int) (removed int, err error) {
	all, err := chains(d.path)
	if err != nil {
		return 0, err
	}
	for ; len(all)-removed > max(keep, 1); removed++ {
		for _, file := range slices.Backward(all[removed]) {
			if err := os.Remove(file); err != nil {
				return removed, err
			}
			if err := atomicfile.SyncDir(d.path); err != nil {
				return removed, err
			}
		}
	}
	return removed, nil
}
