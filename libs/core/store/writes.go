package store

// WriteScanner is implemented by the views of both drivers. It finds out when a range was
// written, at a cost that does not depend on the writes to other keys.
type WriteScanner interface {
	// ScanWrites calls fn with the TS of the kept versions, deletions included, of the keys in
	// [lower, upper) that are at or before both through and the view's TS. The versions of a key
	// come newest first, and if fn returns false, its older ones may be skipped. Keys come in no
	// particular order, and a version may come more than once. An error of fn ends the scan.
	ScanWrites(lower, upper []byte, through TS, fn func(TS) (older bool, err error)) error
}
