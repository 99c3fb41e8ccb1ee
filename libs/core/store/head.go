package store

// HeadIterator is implemented by an Iterator that can read the beginning of a value at a cost that
// does not depend on the rest.
type HeadIterator interface {
	// Head returns up to n first bytes of the current value, and whether a checksum has verified
	// them. It returns nil if Value is no more expensive. The result is valid until any other call.
	Head(n int) (head []byte, verified bool)
}
