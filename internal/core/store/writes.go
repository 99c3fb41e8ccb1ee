package store

// WriteScanner is implemented by the views of both memstore and badgerstore. It finds out when a range was written, at a cost
// that does not depend on the writes to other keys.
type WriteScanner interface {
	// ScanWrites calls fn with the timestamp of each stored version of the keys in [lower, upper), including deletions. It omits
	// versions that are newer than the timestamp through or than the view.
	//
	// Keys come in no particular order. The versions of a key come newest first, and a version may come more than once. If fn
	// returns false, the key's older versions may be skipped. An error from fn ends the scan.
	ScanWrites(lower, upper []byte, through TS, fn func(TS) (older bool, err error)) error
}
