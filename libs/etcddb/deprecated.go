package etcddb

import "github.com/kvorum/kvorum/libs/api/kvpb"

// Read is ReadReporting without a Report.
//
// Deprecated: use ReadReporting, whose report may be nil.
func Read(path, dir string, add func(*kvpb.BackupPage) error) error {
	return ReadReporting(path, dir, add, nil)
}
