package store

// VersionScanner is implemented by the views of both memstore and badgerstore. It reads the history of a range in key order, at a
// cost that does not depend on the writes to other keys.
type VersionScanner interface {
	// ScanVersions iterates over the stored versions of the keys in [lower, upper), including deletions, up to the view's
	// timestamp. Keys come in ascending order, the versions of a key come newest first, and each version comes once. If a key
	// equals lower, its versions newer than the timestamp from are skipped, so that a scan can resume within a key.
	ScanVersions(lower, upper []byte, from TS) VersionIterator
}

// VersionIterator is an Iterator whose Next moves to the next version.
type VersionIterator interface {
	Iterator
	// Version returns the TS of the current version, and whether it is a deletion, which has no Value.
	Version() (ts TS, deleted bool)
}
