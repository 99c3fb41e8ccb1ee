package mvcc

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/store"
)

// record is the state of one key.
//
//	crc32c 4 | format 1 | mod 8 | create 8 | version 8 | lease 8 | sub 4 | size 4 |
//	[flags 1] | [ttl 8] | [metadata] | [crc32c 4] | value
//
// Format 1 has none of the optional fields, and format 2 the time to live. Format 3 has
// flags, which say what follows; it is used only if the others do not suffice.
// The first checksum covers the user key and everything after itself. The second, from cluster
// version 6 on, leaves out the value, so that a delete need not read it. A value of more
// than chunkBytes is left out and stored in ceil(size/chunkBytes) chunks:
//
//	crc32c 4 | mod 8 | data
//
// whose checksum covers the chunk's state key and everything after itself; mod
// ties it to its record.
type record struct {
	mod, create, version, lease int64
	sub                         uint32       // place of the put inside its revision
	size                        uint32       // bytes of the value
	ttl                         int64        // the key's own, in milliseconds; 0 for none
	value                       []byte       // nil where it is in chunks that were not read
	owned                       bool         // the key was created through a bucket
	headSum                     bool         // it has the second checksum; source.head may leave that out
	lent                        bool         // value is in memory that an iterator uses again
	revMeta                     revisionMeta // of the revision mod; source.head may leave it out
}

const (
	recordFormat      = 1
	recordFormatTTL   = 2
	recordFormatFlags = 3
	recordHeaderBytes = 4 + 1 + 4*8 + 2*4
	recordTTLBytes    = 8
	chunkHeaderBytes  = 4 + 8
	chunkBytes        = 512 << 10
	// recordHeadBytes bounds what precedes the value. Longer inline values get the second checksum.
	recordHeadBytes = recordHeaderBytes + 1 + recordTTLBytes + revisionMetaFixedBytes + api.MaxUserNameBytes + api.MaxNoteBytes + 4
)

// The flags of a record.
const (
	recordHasTTL = 1 << iota
	recordHasRevisionMeta
	recordOwned
	recordHasHeadSum

	recordKnownFlags = 1<<iota - 1
)

func (r *record) flags() byte {
	return flag(r.ttl > 0)*recordHasTTL | flag(r.revMeta.time != 0)*recordHasRevisionMeta | flag(r.owned)*recordOwned | flag(r.headSum)*recordHasHeadSum
}

// chunks is how many chunks the value takes; 0 where it is inline.
func (r *record) chunks() int {
	if r.size <= chunkBytes {
		return 0
	}
	return (int(r.size) + chunkBytes - 1) / chunkBytes
}

// encodedBytes bounds the size of what appendRecord appends.
func (r *record) encodedBytes() int {
	n := recordHeaderBytes + 1 + revisionMetaFixedBytes + r.revMeta.textBytes() + 4*int(flag(r.headSum))
	if r.ttl > 0 {
		n += recordTTLBytes
	}
	if r.chunks() == 0 {
		n += len(r.value)
	}
	return n
}

func appendRecord(b, key []byte, r *record) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 0, recordFormat)
	b = binary.BigEndian.AppendUint64(b, uint64(r.mod))
	b = binary.BigEndian.AppendUint64(b, uint64(r.create))
	b = binary.BigEndian.AppendUint64(b, uint64(r.version))
	b = binary.BigEndian.AppendUint64(b, uint64(r.lease))
	b = binary.BigEndian.AppendUint32(b, r.sub)
	b = binary.BigEndian.AppendUint32(b, r.size)
	flags := r.flags()
	if flags == recordHasTTL {
		b[start+4] = recordFormatTTL
	} else if flags != 0 {
		b[start+4] = recordFormatFlags
		b = append(b, flags)
	}
	if flags&recordHasTTL != 0 {
		b = binary.BigEndian.AppendUint64(b, uint64(r.ttl))
	}
	if flags&recordHasRevisionMeta != 0 {
		b = appendRevisionMeta(b, &r.revMeta)
	}
	if r.headSum {
		b = binary.BigEndian.AppendUint32(b, checksum(key, b[start+4:]))
	}
	if r.chunks() == 0 {
		b = append(b, r.value...)
	}
	binary.BigEndian.PutUint32(b[start:], checksum(key, b[start+4:]))
	return b
}

// decodeRecord reads the record of a key. The value is a part of b.
func decodeRecord(key, b []byte) (record, error) {
	if len(b) < recordHeaderBytes || binary.BigEndian.Uint32(b) != checksum(key, b[4:]) {
		return record{}, fmt.Errorf("%w: record of key %q", store.ErrCorrupt, key)
	}
	r, inline, err := cutRecord(key, b)
	if err != nil {
		return record{}, err
	}
	if r.chunks() == 0 {
		r.value = inline
	}
	if len(inline) != len(r.value) || r.chunks() == 0 && len(inline) != int(r.size) {
		return record{}, fmt.Errorf("%w: record of key %q has %d bytes of value, not %d", store.ErrCorrupt, key, len(inline), r.size)
	}
	return r, nil
}

// Head returns what scans need of a state value if they leave out users' values: the beginning of a
// key's record, and nothing of other rows.
func Head(stateKey, value []byte) []byte {
	if stateKey[0] != prefixKey || len(value) < recordHeaderBytes {
		return nil
	}
	_, inline, err := cutRecord(stateKey[1:], value)
	if err != nil {
		return nil
	}
	return value[:len(value)-len(inline)]
}

// decodeHead reads a record without its value from its first bytes. Unless the store has verified
// them, the record must have the second checksum.
func decodeHead(key, b []byte, verified bool) (r record, ok bool) {
	if len(b) < recordHeaderBytes {
		return record{}, false
	}
	r, rest, err := cutRecord(key, b)
	if err != nil || !r.headSum {
		return r, err == nil && verified
	}
	sum := len(b) - len(rest) - 4
	return r, binary.BigEndian.Uint32(b[sum:]) == checksum(key, b[4:sum])
}

// cutRecord decodes what precedes the value, and verifies no checksum. b has at least recordHeaderBytes.
func cutRecord(key, b []byte) (_ record, inline []byte, _ error) {
	if b[4] < recordFormat || b[4] > recordFormatFlags {
		return record{}, nil, fmt.Errorf("mvcc: record of key %q has format %d, this program supports up to %d: upgrade it", key, b[4], recordFormatFlags)
	}
	r := record{
		mod:     int64(binary.BigEndian.Uint64(b[5:])),
		create:  int64(binary.BigEndian.Uint64(b[13:])),
		version: int64(binary.BigEndian.Uint64(b[21:])),
		lease:   int64(binary.BigEndian.Uint64(b[29:])),
		sub:     binary.BigEndian.Uint32(b[37:]),
		size:    binary.BigEndian.Uint32(b[41:]),
	}
	inline, flags := b[recordHeaderBytes:], flag(b[4] == recordFormatTTL)*recordHasTTL
	if b[4] == recordFormatFlags {
		if len(inline) == 0 || inline[0] <= recordHasTTL || inline[0] > recordKnownFlags {
			return record{}, nil, fmt.Errorf("%w: record of key %q has invalid flags", store.ErrCorrupt, key)
		}
		flags, inline = inline[0], inline[1:]
	}
	r.owned = flags&recordOwned != 0
	if flags&recordHasTTL != 0 {
		if len(inline) < recordTTLBytes || int64(binary.BigEndian.Uint64(inline)) <= 0 {
			return record{}, nil, fmt.Errorf("%w: record of key %q has no time to live", store.ErrCorrupt, key)
		}
		r.ttl, inline = int64(binary.BigEndian.Uint64(inline)), inline[recordTTLBytes:]
	}
	if flags&recordHasRevisionMeta != 0 {
		var ok bool
		if r.revMeta, inline, ok = cutRevisionMeta(inline); !ok || r.revMeta.time <= 0 {
			return record{}, nil, fmt.Errorf("%w: record of key %q has invalid metadata", store.ErrCorrupt, key)
		}
	}
	if r.headSum = flags&recordHasHeadSum != 0; r.headSum {
		if len(inline) < 4 {
			return record{}, nil, fmt.Errorf("%w: record of key %q is truncated", store.ErrCorrupt, key)
		}
		inline = inline[4:]
	}
	return r, inline, nil
}

func appendChunk(b, chunkKey []byte, mod int64, data []byte) []byte {
	start := len(b)
	b = binary.BigEndian.AppendUint64(append(b, 0, 0, 0, 0), uint64(mod))
	b = append(b, data...)
	binary.BigEndian.PutUint32(b[start:], checksum(chunkKey, b[start+4:]))
	return b
}

// decodeChunk reads a chunk of the value written at revision mod.
func decodeChunk(chunkKey []byte, mod int64, b []byte) (data []byte, err error) {
	if len(b) < chunkHeaderBytes || binary.BigEndian.Uint32(b) != checksum(chunkKey, b[4:]) ||
		int64(binary.BigEndian.Uint64(b[4:])) != mod {
		return nil, fmt.Errorf("%w: chunk %q of revision %d", store.ErrCorrupt, chunkKey, mod)
	}
	return b[chunkHeaderBytes:], nil
}

// keyValue is the record as the API shows it, with the given value.
func (r *record) keyValue(key, value []byte) *kvpb.KeyValue {
	kv := &kvpb.KeyValue{}
	r.show(kv, key, value)
	return kv
}

// show is keyValue in memory that the caller has.
func (r *record) show(kv *kvpb.KeyValue, key, value []byte) {
	kv.Key, kv.Value = key, value
	kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease, kv.TtlMillis = r.create, r.mod, r.version, r.lease, r.ttl
	kv.BucketOwned = r.owned
	r.revMeta.show(kv)
}
