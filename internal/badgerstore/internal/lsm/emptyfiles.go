package lsm

import (
	"fmt"
	"os"

	"github.com/kvorum/kvorum/internal/badgerstore/disk"
)

// removeEmptyFiles removes memtable and value log files of size 0, which Badger refuses to open. They result from a power failure
// after a file's name had reached the device, but before its size had. No synced data is lost, because a synced file has the full
// size that Badger gave it on creation.
func removeEmptyFiles(dir string) error {
	for _, pattern := range []string{"*.mem", "*.vlog"} {
		paths, err := disk.MatchFiles(dir, pattern)
		if err != nil {
			return err
		}
		for _, path := range paths {
			info, err := os.Stat(path)
			if err == nil && info.Size() == 0 {
				err = os.Remove(path)
			}
			if err != nil {
				return fmt.Errorf("badgerstore: remove an empty file: %w", err)
			}
		}
	}
	return nil
}
