package stored

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Record is the state of one key.
//
//	crc32c 4 | format 1 | mod 8 | create 8 | version 8 | lease 8 | sub 4 | size 4 |
//	[flags 1] | [ttl 8] | [own ttl 8] | [metadata] | [crc32c 4] | value
//
// Format 1 has none of the optional fields, and format 2 has only the time to live. Format 3 has flags, which say which fields
// follow; it is used only if the other formats do not suffice.
//
// The first checksum covers the user key and everything after that checksum. The second checksum exists from cluster version 6
// on. It does not cover the value, so that a delete need not read the value.
//
// A value of more than ChunkBytes is stored separately, in ceil(size/ChunkBytes) chunks:
//
//	crc32c 4 | mod 8 | data
//
// A chunk's checksum covers its state key and everything after itself. The field mod ties the chunk to its record.
type Record struct {
	Mod, Create, Version, Lease int64
	Sub                         uint32       // the put's index among the changes of its revision
	Size                        uint32       // the length of the value
	TTL                         int64        // the key's time to live in milliseconds, which may come from its bucket; 0 for none
	OwnTTL                      int64        // see kvpb.KeyValue.OwnTtlMillis; pending.Source.Head may leave it out
	Value                       []byte       // nil if the value is in chunks that were not read
	Owned                       bool         // the key was created through a bucket
	HeadSum                     bool         // the record has a second checksum, which omits the value; pending.Source.Head may leave this unset
	Lent                        bool         // Value is in memory that an iterator will reuse
	RevMeta                     RevisionMeta // the metadata of the revision Mod; pending.Source.Head may leave it out
}

const (
	recordFormat      = 1
	recordFormatTTL   = 2
	recordFormatFlags = 3
	recordHeaderBytes = 4 + 1 + 4*8 + 2*4
	recordTTLBytes    = 8
	ChunkHeaderBytes  = 4 + 8
	ChunkBytes        = 512 << 10
	// RecordHeadBytes bounds the size of a record's fields before the value, not counting OwnTTL. A record whose inline value is
	// longer than this gets a second checksum, which omits the value.
	RecordHeadBytes = recordHeaderBytes + 1 + recordTTLBytes + RevisionMetaFixedBytes + api.MaxUserNameBytes + api.MaxNoteBytes + 4
)

// The flags of a record.
const (
	recordHasTTL = 1 << iota
	recordHasRevisionMeta
	recordOwned
	recordHasHeadSum
	recordHasOwnTTL

	recordKnownFlags = 1<<iota - 1
)

func (r *Record) flags() byte {
	return Bit(r.TTL > 0)*recordHasTTL | Bit(r.RevMeta.Time != 0)*recordHasRevisionMeta | Bit(r.Owned)*recordOwned |
		Bit(r.HeadSum)*recordHasHeadSum | Bit(r.OwnTTL != 0)*recordHasOwnTTL
}

// Chunks returns the number of chunks in which the value is stored, or 0 if the value is inline.
func (r *Record) Chunks() int {
	if r.Size <= ChunkBytes {
		return 0
	}
	return (int(r.Size) + ChunkBytes - 1) / ChunkBytes
}

// EncodedBytes bounds the size of what AppendRecord appends.
func (r *Record) EncodedBytes() int {
	n := recordHeaderBytes + 1 + RevisionMetaFixedBytes + r.RevMeta.TextBytes() + 4*int(Bit(r.HeadSum))
	n += recordTTLBytes * int(Bit(r.TTL > 0)+Bit(r.OwnTTL != 0))
	if r.Chunks() == 0 {
		n += len(r.Value)
	}
	return n
}

// AppendRecord appends the encoded record of a user key, without the chunks of a large value.
func AppendRecord(b, key []byte, r *Record) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 0, recordFormat)
	b = binary.BigEndian.AppendUint64(b, uint64(r.Mod))
	b = binary.BigEndian.AppendUint64(b, uint64(r.Create))
	b = binary.BigEndian.AppendUint64(b, uint64(r.Version))
	b = binary.BigEndian.AppendUint64(b, uint64(r.Lease))
	b = binary.BigEndian.AppendUint32(b, r.Sub)
	b = binary.BigEndian.AppendUint32(b, r.Size)
	flags := r.flags()
	if flags == recordHasTTL {
		b[start+4] = recordFormatTTL
	} else if flags != 0 {
		b[start+4] = recordFormatFlags
		b = append(b, flags)
	}
	if flags&recordHasTTL != 0 {
		b = binary.BigEndian.AppendUint64(b, uint64(r.TTL))
	}
	if flags&recordHasOwnTTL != 0 {
		b = binary.BigEndian.AppendUint64(b, uint64(r.OwnTTL))
	}
	if flags&recordHasRevisionMeta != 0 {
		b = AppendRevisionMeta(b, &r.RevMeta)
	}
	if r.HeadSum {
		b = binary.BigEndian.AppendUint32(b, Checksum(key, b[start+4:]))
	}
	if r.Chunks() == 0 {
		b = append(b, r.Value...)
	}
	binary.BigEndian.PutUint32(b[start:], Checksum(key, b[start+4:]))
	return b
}

// DecodeRecord reads the record of a key. The value is a part of b.
func DecodeRecord(key, b []byte) (Record, error) {
	if len(b) < recordHeaderBytes || binary.BigEndian.Uint32(b) != Checksum(key, b[4:]) {
		return Record{}, fmt.Errorf("%w: record of key %q", store.ErrCorrupt, key)
	}
	r, inline, err := cutRecord(key, b)
	if err != nil {
		return Record{}, err
	}
	if r.Chunks() == 0 {
		r.Value = inline
	}
	if len(inline) != len(r.Value) || (r.Chunks() == 0 && len(inline) != int(r.Size)) {
		return Record{}, fmt.Errorf("%w: record of key %q has %d bytes of value, not %d", store.ErrCorrupt, key, len(inline), r.Size)
	}
	return r, nil
}

// RecordHead returns the part of a key's record that precedes the value, and nil for other rows.
func RecordHead(stateKey, value []byte) []byte {
	if stateKey[0] != PrefixKey || len(value) < recordHeaderBytes {
		return nil
	}
	_, inline, err := cutRecord(stateKey[1:], value)
	if err != nil {
		return nil
	}
	return value[:len(value)-len(inline)]
}

// decodeHead decodes a record without its value from the first bytes of its encoding. Unless the store has verified those bytes,
// the record must have the second checksum, which omits the value.
func decodeHead(key, b []byte, verified bool) (r Record, ok bool) {
	if len(b) < recordHeaderBytes {
		return Record{}, false
	}
	r, rest, err := cutRecord(key, b)
	if err != nil || !r.HeadSum {
		return r, err == nil && verified
	}
	sum := len(b) - len(rest) - 4
	return r, binary.BigEndian.Uint32(b[sum:]) == Checksum(key, b[4:sum])
}

// cutRecord decodes what precedes the value, and verifies no checksum. b has at least recordHeaderBytes.
func cutRecord(key, b []byte) (_ Record, inline []byte, _ error) {
	if b[4] < recordFormat || b[4] > recordFormatFlags {
		return Record{}, nil, fmt.Errorf("mvcc: record of key %q has format %d, this program supports up to %d: upgrade it", key, b[4], recordFormatFlags)
	}
	r := Record{
		Mod:     int64(binary.BigEndian.Uint64(b[5:])),
		Create:  int64(binary.BigEndian.Uint64(b[13:])),
		Version: int64(binary.BigEndian.Uint64(b[21:])),
		Lease:   int64(binary.BigEndian.Uint64(b[29:])),
		Sub:     binary.BigEndian.Uint32(b[37:]),
		Size:    binary.BigEndian.Uint32(b[41:]),
	}
	inline, flags := b[recordHeaderBytes:], Bit(b[4] == recordFormatTTL)*recordHasTTL
	if b[4] == recordFormatFlags {
		if len(inline) == 0 || inline[0] <= recordHasTTL || inline[0] > recordKnownFlags {
			return Record{}, nil, fmt.Errorf("%w: record of key %q has invalid flags", store.ErrCorrupt, key)
		}
		flags, inline = inline[0], inline[1:]
	}
	r.Owned = flags&recordOwned != 0
	if flags&recordHasTTL != 0 {
		if len(inline) < recordTTLBytes || int64(binary.BigEndian.Uint64(inline)) <= 0 {
			return Record{}, nil, fmt.Errorf("%w: record of key %q has no time to live", store.ErrCorrupt, key)
		}
		r.TTL, inline = int64(binary.BigEndian.Uint64(inline)), inline[recordTTLBytes:]
	}
	if flags&recordHasOwnTTL != 0 {
		if len(inline) < recordTTLBytes || binary.BigEndian.Uint64(inline) == 0 {
			return Record{}, nil, fmt.Errorf("%w: record of key %q lacks its own time to live", store.ErrCorrupt, key)
		}
		r.OwnTTL, inline = int64(binary.BigEndian.Uint64(inline)), inline[recordTTLBytes:]
	}
	if flags&recordHasRevisionMeta != 0 {
		var ok bool
		if r.RevMeta, inline, ok = CutRevisionMeta(inline); !ok || r.RevMeta.Time <= 0 {
			return Record{}, nil, fmt.Errorf("%w: record of key %q has invalid metadata", store.ErrCorrupt, key)
		}
	}
	if r.HeadSum = flags&recordHasHeadSum != 0; r.HeadSum {
		if len(inline) < 4 {
			return Record{}, nil, fmt.Errorf("%w: record of key %q is truncated", store.ErrCorrupt, key)
		}
		inline = inline[4:]
	}
	return r, inline, nil
}

// AppendChunk appends a chunk of the value that was written at revision mod.
func AppendChunk(b, chunkKey []byte, mod int64, data []byte) []byte {
	start := len(b)
	b = binary.BigEndian.AppendUint64(append(b, 0, 0, 0, 0), uint64(mod))
	b = append(b, data...)
	binary.BigEndian.PutUint32(b[start:], Checksum(chunkKey, b[start+4:]))
	return b
}

// decodeChunk reads a chunk of the value written at revision mod.
func decodeChunk(chunkKey []byte, mod int64, b []byte) (data []byte, err error) {
	if len(b) < ChunkHeaderBytes || binary.BigEndian.Uint32(b) != Checksum(chunkKey, b[4:]) ||
		int64(binary.BigEndian.Uint64(b[4:])) != mod {
		return nil, fmt.Errorf("%w: chunk %q of revision %d", store.ErrCorrupt, chunkKey, mod)
	}
	return b[ChunkHeaderBytes:], nil
}

// KeyValue converts the record to a kvpb.KeyValue with the given key and value.
func (r *Record) KeyValue(key, value []byte) *kvpb.KeyValue {
	kv := &kvpb.KeyValue{}
	r.Show(kv, key, value)
	return kv
}

// Show is like KeyValue, but fills a message that the caller provides.
func (r *Record) Show(kv *kvpb.KeyValue, key, value []byte) {
	kv.Key, kv.Value = key, value
	kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease, kv.TtlMillis = r.Create, r.Mod, r.Version, r.Lease, r.TTL
	kv.BucketOwned, kv.OwnTtlMillis = r.Owned, r.OwnTTL
	r.RevMeta.Show(kv)
}

// WithoutValue returns a copy of the record that has no value.
func (r *Record) WithoutValue() Record {
	head := *r
	head.Value, head.Lent = nil, false
	return head
}
