package store

// VersionScanner is implemented by the views of both drivers. It reads the history of a range in key
// order, at a cost that does not depend on the writes to other keys.
type VersionScanner interface {
	// ScanVersions iterates over the kept versions, deletions included, of the keys in [lower, upper) that
	// are at or before the view's TS. Keys ascend, the versions of a key come newest first, and each comes
	// once. The versions of the key lower that are after from are left out.
	ScanVersions(lower, upper []byte, from TS) VersionIterator
}

// VersionIterator is an Iterator whose Next moves to the next version.
type VersionIterator interface {
	Iterator
	// Version returns the TS of the current version, and whether it is a deletion, which has no Value.
	Version() (ts TS, deleted bool)
}
