package keyfile

import (
	"errors"
	"io"
	"runtime/metrics"
)

// The YAML library builds a whole document before its nodes can be counted, and a node takes up to 170 times the memory of its
// text. So the library reads through a heapBoundReader, which fails when the heap has grown too large.
const (
	// maxHeapBytes bounds the live heap while a YAML file is read.
	maxHeapBytes = 195 << 20
	// softMemoryLimit forces a garbage collection, which measures the live heap, soon after the heap reaches maxHeapBytes.
	softMemoryLimit = 210 << 20
)

var errHeapFull = errors.New("the heap is full")

// heapBoundReader fails once the live heap exceeds maxHeapBytes.
type heapBoundReader struct {
	in     io.Reader
	cycles uint64 // the number of the last garbage collection whose measurement may predate this reader
	full   bool
}

func newHeapBoundReader(in io.Reader) *heapBoundReader {
	cycles, _ := lastCollection()
	return &heapBoundReader{in: in, cycles: cycles + 1} // a collection may already be running
}

func (r *heapBoundReader) Read(b []byte) (int, error) {
	cycles, live := lastCollection()
	r.full = r.full || (cycles > r.cycles && live > maxHeapBytes)
	if r.full {
		return 0, errHeapFull
	}
	return r.in.Read(b)
}

// lastCollection returns the number of completed garbage collections, and the live heap after the last.
func lastCollection() (cycles, liveBytes uint64) {
	samples := []metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64()
}
