package keyfile

import (
	"errors"
	"io"
	"runtime"
	"runtime/metrics"
)

// The YAML library builds a whole document before its nodes can be counted, and a node takes
// up to 170 times the memory of its text. So its input ends when the heap is full.
const (
	// maxHeapBytes bounds the live heap while a YAML file is read.
	maxHeapBytes = 180 << 20
	// collectAbove is the size of the heap, garbage included, at which the live heap is measured.
	collectAbove = 195 << 20
	// softMemoryLimit has garbage collected before it doubles the heap.
	softMemoryLimit = 210 << 20
	// heapCheckBytes is the input between two checks of the heap.
	heapCheckBytes = 16 << 10
)

var errHeapFull = errors.New("the heap is full")

// heapBoundReader fails once the live heap exceeds maxHeapBytes.
type heapBoundReader struct {
	in        io.Reader
	unchecked int
	full      bool
}

func (r *heapBoundReader) Read(b []byte) (int, error) {
	r.unchecked += len(b)
	if r.unchecked >= heapCheckBytes {
		r.unchecked = 0
		if heapBytes() > collectAbove {
			runtime.GC()
			r.full = heapBytes() > maxHeapBytes
		}
	}
	if r.full {
		return 0, errHeapFull
	}
	return r.in.Read(b)
}

func heapBytes() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
