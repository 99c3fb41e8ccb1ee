package store

// HeadIterator is implemented by an Iterator that can read the beginning of a value at a cost that
// does not depend on the rest.
type HeadIterator interface {
	// Head returns the first n bytes of the current value, which no checksum has verified. It
	// returns nil if Value is no more expensive. The result is valid until any other call.
	Head(n int) []byte
}
