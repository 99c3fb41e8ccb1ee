package follow

import (
	"errors"
	"io"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/backup"
)

// EachPage reads a backup.
func EachPage(path string, add func(*kvpb.BackupPage) error) error {
	pages, err := backup.Open(path, backup.Until{})
	if err != nil {
		return err
	}
	defer pages.Close()
	for {
		p, err := pages.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := add(p); err != nil {
			return err
		}
	}
}
