package pending

import "github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"

// Arena hands out byte slices for the mutations of one batch, with few allocations. The slices are never reused.
type Arena struct{ block []byte }

// An arena's first block has arenaFirstBytes, and each further block is twice as large, up to arenaBlockBytes. Blocks start small
// because most batches have only a few small commands.
const (
	arenaFirstBytes = 1 << 10
	arenaBlockBytes = 64 << 10
	// arenaOwnBytes is the size of the largest slice that shares a block. A larger slice gets an allocation of its own.
	arenaOwnBytes = stored.SharedBytesMax
)

// Alloc returns an empty slice with room for n bytes.
func (a *Arena) Alloc(n int) []byte {
	if n > arenaOwnBytes {
		return make([]byte, 0, n)
	}
	if cap(a.block)-len(a.block) < n {
		a.block = make([]byte, 0, min(max(arenaFirstBytes, 2*cap(a.block), 4*n), arenaBlockBytes))
	}
	start := len(a.block)
	a.block = a.block[:start+n]
	return a.block[start : start : start+n]
}

// Clone copies b.
func (a *Arena) Clone(b []byte) []byte { return append(a.Alloc(len(b)), b...) }

// Slab hands out values of one type with few allocations. They are never reused.
type Slab[T any] struct {
	free []T
	next int // the number of values in the next allocation; 0 means 1
}

// NewSlab returns a slab whose first allocation has room for n values.
func NewSlab[T any](n int) Slab[T] { return Slab[T]{next: n} }

// slabMax bounds the number of values in one allocation of a Slab, because a reference to any value keeps the whole allocation in
// memory.
const slabMax = 64

// One returns a new zero value.
func (s *Slab[T]) One() *T {
	if len(s.free) == 0 {
		size := min(max(s.next, 1), slabMax)
		s.free, s.next = make([]T, size), 2*size
	}
	v := &s.free[0]
	s.free = s.free[1:]
	return v
}

// AttachmentKey returns the state key of the row that attaches a key to the lease id. The result is allocated in the arena.
func (a *Arena) AttachmentKey(id int64, key []byte) []byte {
	return stored.AppendAttachmentKey(a.Alloc(stored.AttachmentHeaderBytes+len(key)), id, key)
}
