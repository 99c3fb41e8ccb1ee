package badgerstore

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
)

// tableBuilder makes the same tables as Badger's table.Builder, byte by byte. That one takes
// three times the memory, and more time.
type tableBuilder struct {
	data    []byte // the file, as far as it is known and not spilled
	spilled int
	opts    badger.Options
	blocks  []builtBlock
	offsets []uint32 // of the entries in the last block
	hashes  []uint32 // of all keys
	newest  uint64
}

type builtBlock struct {
	begin, length int    // in the file
	key           []byte // the first one
}

// rooms are for the data of the next builders. New memory costs more than to fill it.
var rooms sync.Pool

// newBuilder is for a table of about so many bytes.
func newBuilder(opts badger.Options, bytes int64) *tableBuilder {
	room, _ := rooms.Get().(*[]byte)
	if room == nil || cap(*room) < int(bytes) {
		room = new(make([]byte, 0, bytes+bytes/8))
	}
	return &tableBuilder{opts: opts, data: (*room)[:0]}
}

// release is called when nobody needs the builder and its table's data any more.
func (b *tableBuilder) release() { rooms.Put(new(b.data)) }

// size is that of the file so far.
func (b *tableBuilder) size() int { return b.spilled + len(b.data) }

func (b *tableBuilder) empty() bool { return len(b.hashes) == 0 }

// full reports whether a table of the usual size is complete.
func (b *tableBuilder) full() bool { return int64(b.size()) >= b.opts.BaseTableSize }

// add adds a version, in Badger's order: by keys, the newest first.
func (b *tableBuilder) add(key []byte, value y.ValueStruct) {
	const header, ending = 4, 4 + 8 + 4 // as Badger reckons
	size := int(value.EncodedSize())
	if n := len(b.offsets); n > 0 && b.size()-b.last().begin+header+2+len(key)+size+4*(n+1)+ending > b.opts.BlockSize {
		b.endBlock()
	}
	if len(b.offsets) == 0 {
		b.blocks = append(b.blocks, builtBlock{begin: b.size()})
	}
	block := b.last()
	shared := 0
	for shared < min(len(key), len(block.key)) && key[shared] == block.key[shared] {
		shared++
	}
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

func (b *tableBuilder) last() *builtBlock { return &b.blocks[len(b.blocks)-1] }

func (b *tableBuilder) endBlock() {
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
		panic(err) // of two numbers
	}
	return binary.BigEndian.AppendUint32(to, uint32(len(to)-begin))
}

// spillBytes of a table stay in the processor's cache.
const spillBytes = 256 << 10

// spill writes the blocks that are complete, in pieces of spillBytes, and uses their memory
// again.
func (b *tableBuilder) spill(to io.Writer) error {
	n := (b.last().begin - b.spilled) / spillBytes * spillBytes
	if n == 0 {
		return nil
	}
	_, err := to.Write(b.data[:n])
	b.data, b.spilled = append(b.data[:0], b.data[n:]...), b.spilled+n
	return err
}

// errTableTooLarge is returned instead of a table whose 32-bit offsets would wrap.
var errTableTooLarge = errors.New("a table cannot exceed 4 GiB")

// end writes the rest of the file.
func (b *tableBuilder) end(to io.Writer) error {
	b.endBlock()
	index := b.index()
	if int64(b.size())+int64(len(index)) > math.MaxUint32 {
		return errTableTooLarge
	}
	b.data = append(b.data, index...)
	b.data = binary.BigEndian.AppendUint32(b.data, uint32(len(index)))
	b.data = appendSum(b.data, index)
	_, err := to.Write(b.data)
	return err
}

func (b *tableBuilder) index() []byte {
	filter := y.NewFilter(b.hashes, y.BloomBitsPerKey(len(b.hashes), b.opts.BloomFalsePositive))
	size := len(filter)
	for _, block := range b.blocks {
		size += len(block.key) + 48
	}
	to := flatbuffers.NewBuilder(size + 128)
	places := make([]flatbuffers.UOffsetT, len(b.blocks))
	for i, block := range b.blocks {
		key := to.CreateByteVector(block.key)
		fb.BlockOffsetStart(to)
		fb.BlockOffsetAddKey(to, key)
		fb.BlockOffsetAddOffset(to, uint32(block.begin))
		fb.BlockOffsetAddLen(to, uint32(block.length))
		places[i] = fb.BlockOffsetEnd(to)
	}
	fb.TableIndexStartOffsetsVector(to, len(places))
	for _, at := range slices.Backward(places) {
		to.PrependUOffsetT(at)
	}
	blocks := to.EndVector(len(places))
	bloom := to.CreateByteVector(filter)
	fb.TableIndexStart(to)
	fb.TableIndexAddOffsets(to, blocks)
	fb.TableIndexAddBloomFilter(to, bloom)
	fb.TableIndexAddMaxVersion(to, b.newest)
	fb.TableIndexAddUncompressedSize(to, uint32(b.size()))
	fb.TableIndexAddKeyCount(to, uint32(len(b.hashes)))
	fb.TableIndexAddOnDiskSize(to, uint32(b.size()))
	to.Finish(fb.TableIndexEnd(to))
	index := to.FinishedBytes()
	root := fb.GetRootAsTableIndex(index, 0)
	root.MutateOnDiskSize(root.OnDiskSize() + uint32(len(index)))
	return index
}
