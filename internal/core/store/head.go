package store

// HeadIterator is implemented by an Iterator that can read the beginning of a value at a cost that does not depend on the value's
// length.
type HeadIterator interface {
	// Head returns up to n bytes from the start of the current value, and whether a checksum has verified them. It returns nil if
	// reading the whole value with Value is no more expensive. The result is valid until the next call of any method.
	Head(n int) (head []byte, verified bool)
}
