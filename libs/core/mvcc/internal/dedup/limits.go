package dedup

// Limits bound the window. All but IndexBytes change what an entry does, so they are the same on every node.
type Limits struct {
	IDs   int // the size of the window in ids; at least 2
	Bytes int // the size of the window as the sum of slot.counted
	// Growth is the factor by which recent ids may exceed both sizes. With 0, each new id evicts old ones at
	// any cluster version.
	Growth      int
	ResultBytes int // a larger response is remembered without its results
	IndexBytes  int // bounds the index that purges use
}
