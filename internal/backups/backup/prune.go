package backup

import (
	"os"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/system/atomicfile"
)

// BaseDue reports whether a new .base file should be written. That is so if the time between the newest base and the backup's
// last page is at least the given interval. The current .events file must also contain a revision, because files are named by
// revision.
func (d *Dir) BaseDue(every time.Duration) bool {
	return d.f != nil && d.last.Revision > d.after && d.last.TimeMillis-d.baseMillis >= every.Milliseconds()
}

// Prune removes all but the newest keep .base files, with their .events files, and returns how many bases it removed. It always
// keeps at least one. The files of each base are removed newest first, so an interruption leaves a valid backup.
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
