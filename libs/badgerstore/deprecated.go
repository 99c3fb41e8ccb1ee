package badgerstore

import "github.com/kvorum/kvorum/libs/badgerstore/internal/datadir"

// Errors of Open.
//
// Deprecated: Report the error's text, which says what to do. No caller can handle these.
var (
	ErrNoMapping   = datadir.ErrNoMapping   // the file system has no shared memory maps
	ErrDescriptors = datadir.ErrDescriptors // the limit of open files is too low
)
