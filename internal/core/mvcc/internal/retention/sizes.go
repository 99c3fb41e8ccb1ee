package retention

import "github.com/kvorum/kvorum/libs/shared/keyspace"

// Size is the number of bytes of the versions that one retention rule keeps of a key.
type Size struct {
	Key   []byte
	Bytes int64
}

// Sizes returns the sizes of the first keys of a range, in key order. It stops after reading about the given number of rows. The
// result covers the keys before next, which is nil at the end of the range.
func (r *Reader) Sizes(keys keyspace.Range, rows int) (sizes []Size, next []byte, err error) {
	w := &Writer{Reader: *r, limits: WriteLimits{StepRows: rows}} // measure keeps lists after a scan, which only a Writer may do; this Writer writes nothing
	w.rows.written = newWritten()
	next, err = w.measure(r.Rules.overlapping(keys), keys, func(key []byte, n int64) { sizes = append(sizes, Size{key, n}) })
	return sizes, next, err
}
