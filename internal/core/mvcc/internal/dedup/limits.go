package dedup

// Limits bound the window of remembered message ids. All fields but IndexBytes affect the results of log entries, so they must be
// the same on every node.
type Limits struct {
	IDs   int // the size of the window in ids; at least 2
	Bytes int // the size of the window as the sum of slot.counted
	// Growth is the factor by which the window may exceed IDs and Bytes to keep recent ids. With 0, each new id evicts old ones
	// at any cluster version.
	Growth      int
	ResultBytes int // a larger response is remembered without its results
	IndexBytes  int // bounds the memory of the index with which purges find replies that contain purged values
}
