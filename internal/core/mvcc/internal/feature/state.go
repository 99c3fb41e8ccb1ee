package feature

import "github.com/kvorum/kvorum/internal/core/store"

// Record is the state of a key after a put, or the deletion of a key.
type Record struct {
	Key []byte
	// Mod and Sub are the revision and sub-revision of the change. Create is the key's create revision, also in a deletion.
	Mod, Sub, Create int64
	Version, Lease   int64
	TTL              int64 // the key's own time to live in milliseconds
	Size             int64 // the length of the value
	// Value is set only if the read has loaded it anyway. Use State.Value to get it in every case.
	Value []byte

	Time         int64 // Unix time in nanoseconds; 0 before cluster version 3
	Author, Note string

	// Deleted is set in a deletion. Expired and Purged give its cause.
	Deleted, Expired, Purged bool
	// Owned says that the key belongs to a feature that implements Owner, such as a bucket.
	Owned bool
}

// State is a read of the state as of one moment. Ranges are given as in requests.
type State interface {
	// View reads the rows of features.
	View() store.View
	// Record returns the record of a live key.
	Record(key []byte) (r Record, found bool, err error)
	// Replaced is like Record, but reads the state before the current command. If brief is set, the record may lack its value,
	// time, author and note. Only an Applier may call it.
	Replaced(key []byte, brief bool) (r Record, found bool, err error)
	// Scan calls fn with the records of a range in key order and without their values, until fn returns false.
	Scan(key, end []byte, fn func(Record) (bool, error)) error
	// Count returns the number of live keys in a range, without reading them all.
	Count(key, end []byte) (int64, error)
	// Value reads the value of a key as of the timestamp at, which Retainer.Hold must have kept from being discarded. If at is 0,
	// it reads the current value.
	Value(key []byte, at store.TS) ([]byte, error)
	// Spend charges bytes of an answer to the read's resource budget. A long read also calls Spend(0) at intervals. If Spend
	// returns an error, the read must end.
	Spend(bytes int) error
}
