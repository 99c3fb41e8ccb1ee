package query

import (
	"bytes"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The largest blocks that an arena allocates.
const (
	blockKeyValuesMax = 128
	blockBytesMax     = 256 << 10
)

// arena allocates the key-values of one page in blocks, which is much cheaper for a long page than an allocation for
// each. A block is at most a quarter of what the page has so far, so short pages waste little.
type arena struct {
	// The unused rest of the current blocks.
	spareKeyValues []kvpb.KeyValue
	spareBytes     []byte
	// How much has been allocated.
	keyValues, bytes int
}

func (a *arena) newKeyValue() *kvpb.KeyValue {
	if len(a.spareKeyValues) == 0 {
		a.spareKeyValues = make([]kvpb.KeyValue, min(1+a.keyValues/4, blockKeyValuesMax))
	}
	kv := &a.spareKeyValues[0]
	a.spareKeyValues = a.spareKeyValues[1:]
	a.keyValues++
	return kv
}

// clone is like bytes.Clone.
func (a *arena) clone(b []byte) []byte {
	a.bytes += len(b)
	blockBytes := min(a.bytes/4, blockBytesMax)
	if len(b) == 0 || len(b) > blockBytes/8 { // it would waste too much at the end of a block
		return bytes.Clone(b)
	}
	if len(a.spareBytes) < len(b) {
		a.spareBytes = make([]byte, blockBytes)
	}
	n := copy(a.spareBytes, b)
	cloned := a.spareBytes[:n:n]
	a.spareBytes = a.spareBytes[n:]
	return cloned
}
