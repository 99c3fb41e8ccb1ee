// Package sstable builds, reads and verifies table files in Badger's format.
package sstable

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/y"
	flatbuffers "github.com/google/flatbuffers/go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// Builder builds a table file. It produces the same bytes as Badger's table.Builder, apart from an optional summary, but is
// faster and needs a third of the memory.
type Builder struct {
	data    []byte // the part of the file that Spill has not written yet
	spilled int
	opts    badger.Options
	blocks  []builtBlock
	offsets []uint32 // the offsets of the entries in the last block
	hashes  []uint32 // the hashes of all keys, for the Bloom filter
	newest  uint64
	summary *summaryBuilder // nil if the table gets no summary
}

type builtBlock struct {
	begin, length int    // the block's offset and length in the file
	key           []byte // the block's first key
}

// buffers is a pool of the builders' data buffers. Allocating a buffer costs more than filling it.
var buffers sync.Pool

// NewBuilder returns a builder with a buffer for about that many bytes.
func NewBuilder(opts badger.Options, bytes int64) *Builder {
	buffer, _ := buffers.Get().(*[]byte)
	if buffer == nil || cap(*buffer) < int(bytes) {
		buffer = new(make([]byte, 0, bytes+bytes/8))
	}
	return &Builder{opts: opts, data: (*buffer)[:0]}
}

// Release returns the buffer to the pool. The builder must not be used afterwards.
func (b *Builder) Release() { buffers.Put(new(b.data)) }

// size is the current size of the file.
func (b *Builder) size() int { return b.spilled + len(b.data) }

func (b *Builder) Empty() bool { return len(b.hashes) == 0 }

// Full reports whether the table has reached the base table size.
func (b *Builder) Full() bool { return int64(b.size()) >= b.opts.BaseTableSize }

// Add appends a version. Keys ascend, and the versions of a key descend.
func (b *Builder) Add(key []byte, value y.ValueStruct) {
	const header, ending = 4, 4 + 8 + 4 // the overheads that Badger assumes, so that blocks end at the same entries
	if b.summary != nil {
		b.summary.addHead(key, value)
	}
	size := int(value.EncodedSize())
	if n := len(b.offsets); n > 0 && b.size()-b.last().begin+header+2+len(key)+size+4*(n+1)+ending > b.opts.BlockSize {
		b.endBlock()
	}
	if len(b.offsets) == 0 {
		b.blocks = append(b.blocks, builtBlock{begin: b.size()})
	}
	block := b.last()
	shared := len(keyspace.CommonPrefix(key, block.key))
	b.offsets = append(b.offsets, uint32(b.size()-block.begin))
	b.data = slices.Grow(b.data, header+len(key)+size)
	b.data = binary.NativeEndian.AppendUint16(b.data, uint16(shared))
	b.data = binary.NativeEndian.AppendUint16(b.data, uint16(len(key)-shared))
	b.data = append(b.data, key[shared:]...)
	end := len(b.data)
	if block.key == nil {
		block.key = slices.Clone(key)
	}
	b.data = b.data[:end+size]
	value.Encode(b.data[end:])
	b.hashes = append(b.hashes, y.Hash(y.ParseKey(key)))
	b.newest = max(b.newest, y.ParseTs(key))
}

func (b *Builder) last() *builtBlock { return &b.blocks[len(b.blocks)-1] }

func (b *Builder) endBlock() {
	if len(b.offsets) == 0 {
		return
	}
	for _, at := range b.offsets {
		b.data = binary.NativeEndian.AppendUint32(b.data, at)
	}
	b.data = binary.BigEndian.AppendUint32(b.data, uint32(len(b.offsets)))
	b.offsets = b.offsets[:0]
	block := b.last()
	b.data = appendSum(b.data, b.data[block.begin-b.spilled:])
	block.length = b.size() - block.begin
}

func appendSum(to, data []byte) []byte {
	begin := len(to)
	to, err := proto.MarshalOptions{}.MarshalAppend(to, &pb.Checksum{Algo: pb.Checksum_CRC32C, Sum: y.CalculateChecksum(data, pb.Checksum_CRC32C)})
	if err != nil {
		panic(err) // a message of two integers cannot fail
	}
	return binary.BigEndian.AppendUint32(to, uint32(len(to)-begin))
}

// SpillBytes is the unit in which Spill writes. It fits into the CPU cache.
const SpillBytes = 256 << 10

// Spill writes finished blocks in multiples of SpillBytes, and reuses their memory.
func (b *Builder) Spill(to io.Writer) error {
	n := (b.last().begin - b.spilled) / SpillBytes * SpillBytes
	if n == 0 {
		return nil
	}
	_, err := to.Write(b.data[:n])
	b.data, b.spilled = append(b.data[:0], b.data[n:]...), b.spilled+n
	return err
}

// errTableTooLarge is returned instead of a table whose 32-bit offsets would wrap.
var errTableTooLarge = errors.New("a table cannot exceed 4 GiB")

// Finish writes the rest of the file.
func (b *Builder) Finish(to io.Writer) error {
	b.end()
	if int64(b.size()) > math.MaxUint32 {
		return errTableTooLarge
	}
	_, err := to.Write(b.data)
	return err
}

// end appends the index.
func (b *Builder) end() {
	b.endBlock()
	blockBytes := b.size()
	b.endSummary()
	index := b.index(blockBytes)
	b.data = append(b.data, index...)
	b.data = binary.BigEndian.AppendUint32(b.data, uint32(len(index)))
	b.data = appendSum(b.data, index)
}

func (b *Builder) index(blockBytes int) []byte {
	filter := y.NewFilter(b.hashes, y.BloomBitsPerKey(len(b.hashes), b.opts.BloomFalsePositive))
	size := len(filter)
	for _, block := range b.blocks {
		size += len(block.key) + 48
	}
	to := flatbuffers.NewBuilder(size + 128)
	offsets := make([]flatbuffers.UOffsetT, len(b.blocks))
	for i, block := range b.blocks {
		key := to.CreateByteVector(block.key)
		fb.BlockOffsetStart(to)
		fb.BlockOffsetAddKey(to, key)
		fb.BlockOffsetAddOffset(to, uint32(block.begin))
		fb.BlockOffsetAddLen(to, uint32(block.length))
		offsets[i] = fb.BlockOffsetEnd(to)
	}
	fb.TableIndexStartOffsetsVector(to, len(offsets))
	for _, at := range slices.Backward(offsets) {
		to.PrependUOffsetT(at)
	}
	blocks := to.EndVector(len(offsets))
	bloom := to.CreateByteVector(filter)
	fb.TableIndexStart(to)
	fb.TableIndexAddOffsets(to, blocks)
	fb.TableIndexAddBloomFilter(to, bloom)
	fb.TableIndexAddMaxVersion(to, b.newest)
	fb.TableIndexAddUncompressedSize(to, uint32(blockBytes))
	fb.TableIndexAddKeyCount(to, uint32(len(b.hashes)))
	fb.TableIndexAddOnDiskSize(to, uint32(b.size()))
	to.Finish(fb.TableIndexEnd(to))
	index := to.FinishedBytes()
	root := fb.GetRootAsTableIndex(index, 0)
	root.MutateOnDiskSize(root.OnDiskSize() + uint32(len(index)))
	return index
}
