package store

import "iter"

// Prefetcher is implemented by a View that can read many keys from the disk concurrently.
type Prefetcher interface {
	// Prefetch is a hint that Get is about to be called for the keys. Each key is valid only until the next one is yielded. An
	// implementation may ignore the hint, and need not iterate over the keys.
	Prefetch(keys iter.Seq[[]byte])
}
