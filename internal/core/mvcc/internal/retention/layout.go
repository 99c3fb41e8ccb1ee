package retention

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// The state keys. Integers are big-endian.
//
//	'p' | rule 8                                              a rule
//	'v' | rule 8 | 'h' | key                                  head of a key's list
//	'v' | rule 8 | 'v' | length 2 | key | number 8            a version
//	'v' | rule 8 | 'v' | length 2 | key | number 8 | chunk 1  a part of its value, if that is large
//	'v' | rule 8 | 'e' | time 8 | key                         expiry queue
//	'v' | rule 8 | 'x' | revision 8 | sub 4 | key             revision index, of buckets only
//
// Every value is
//
//	crc32c 4 | format 1 | fields
//
// The checksum covers the state key and everything after itself. A field is an unsigned
// varint, or bytes after their length. The fields methods of Rule, head and Version list them.
const (
	PrefixRule = 'p'
	PrefixRows = 'v'

	kindHead    = 'h'
	kindVersion = 'v'
	kindExpiry  = 'e'
	kindIndex   = 'x'

	rowFormat      = 1
	rowHeaderBytes = 4 + 1
	// kindBytes is the length of a row's key up to and including its kind.
	kindBytes = 1 + 8 + 1

	// A value of more than InlineBytes is stored in separate chunk rows, so that a key's versions are cheap to read without their
	// values.
	InlineBytes = 4 << 10
	chunkBytes  = 512 << 10
)

func ruleKey(id uint64) []byte { return binary.BigEndian.AppendUint64([]byte{PrefixRule}, id) }

// rowsOf returns the beginning of the keys of a rule's rows of one kind, with spare capacity.
func rowsOf(id uint64, kind byte, spare int) []byte {
	b := append(make([]byte, 0, kindBytes+spare), PrefixRows)
	return append(binary.BigEndian.AppendUint64(b, id), kind)
}

func headKey(id uint64, key []byte) []byte { return append(rowsOf(id, kindHead, len(key)), key...) }

// headKeys returns the range of state keys that has the head rows of the given user keys, in the retention rule with this id.
func headKeys(id uint64, keys keyspace.Range) keyspace.Range {
	upper := rowsOf(id, kindHead+1, 0)
	if keys.Upper != nil {
		upper = headKey(id, keys.Upper)
	}
	return keyspace.Range{Lower: headKey(id, keys.Lower), Upper: upper}
}

func versionKey(id uint64, key []byte, number int64) []byte {
	return appendVersion(rowsOf(id, kindVersion, 2+len(key)+8+1), key, number)
}

// appendVersion appends the part of a version's state key that follows the kind.
func appendVersion(b, key []byte, number int64) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(key)))
	return binary.BigEndian.AppendUint64(append(b, key...), uint64(number))
}

func chunkKey(id uint64, key []byte, number int64, chunk int) []byte {
	return append(versionKey(id, key, number), byte(chunk))
}

const (
	expiryKeyBytes = kindBytes + 8     // the length of the state key before the user key
	indexKeyBytes  = kindBytes + 8 + 4 // the length of the state key before the user key
)

func expiryKey(id uint64, due int64, key []byte) []byte {
	return append(binary.BigEndian.AppendUint64(rowsOf(id, kindExpiry, 8+len(key)), uint64(due)), key...)
}

func indexKey(id uint64, at api.Position, key []byte) []byte {
	b := binary.BigEndian.AppendUint64(rowsOf(id, kindIndex, 12+len(key)), uint64(at.Revision))
	return append(binary.BigEndian.AppendUint32(b, uint32(at.Sub)), key...)
}

// ScanOnly reports whether a state key is in a retention rule's expiry queue or revision index. Those rows are only scanned and
// never looked up, and nearly every write adds new ones.
func ScanOnly(stateKey []byte) bool {
	return len(stateKey) >= kindBytes && stateKey[0] == PrefixRows && (stateKey[kindBytes-1] == kindIndex || stateKey[kindBytes-1] == kindExpiry)
}

func rowChecksum(stateKey, b []byte) uint32 { return stored.Checksum(stateKey, b) }

// codec encodes or decodes the fields of a row. Its methods take pointers, and either append the fields or fill them.
// So each kind of row lists its fields once, in a method that serves both directions.
type codec struct {
	b        []byte // while encoding, the row so far; while decoding, the bytes that remain
	decoding bool
	short    bool // a field was missing
}

// encoder returns a codec that encodes a row, with room for size bytes of fields.
func encoder(size int) codec {
	return codec{b: append(make([]byte, 0, rowHeaderBytes+size), 0, 0, 0, 0, rowFormat)}
}

// seal returns the encoded row.
func (c *codec) seal(stateKey []byte) []byte {
	binary.BigEndian.PutUint32(c.b, rowChecksum(stateKey, c.b[4:]))
	return c.b
}

// decoder verifies a row's checksum and format, and returns a codec that decodes it. Decoded byte slices share memory with the
// row.
func decoder(stateKey, row []byte) (codec, error) {
	if len(row) < rowHeaderBytes || binary.BigEndian.Uint32(row) != rowChecksum(stateKey, row[4:]) {
		return codec{}, corrupt(stateKey, "has a wrong checksum")
	}
	if row[4] != rowFormat {
		return codec{}, fmt.Errorf("retention row %q has format %d, this program supports %d: upgrade it", stateKey, row[4], rowFormat)
	}
	return codec{b: row[rowHeaderBytes:], decoding: true}, nil
}

// done returns an error unless the decoded row had exactly the expected fields.
func (c *codec) done(stateKey []byte) error {
	if c.short || len(c.b) > 0 {
		return corrupt(stateKey, "is malformed")
	}
	return nil
}

func corrupt(stateKey []byte, what string) error {
	return fmt.Errorf("%w: retention row %q %s", store.ErrCorrupt, stateKey, what)
}

// ints encodes or decodes each number as an unsigned varint.
func (c *codec) ints(fields ...*int64) {
	for _, f := range fields {
		if !c.decoding {
			c.b = binary.AppendUvarint(c.b, uint64(*f))
			continue
		}
		v, n := binary.Uvarint(c.b)
		if n <= 0 {
			c.short = true
			continue
		}
		*f, c.b = int64(v), c.b[n:]
	}
}

func (c *codec) ts(f *store.TS) {
	v := int64(*f)
	c.ints(&v)
	if c.decoding {
		*f = store.TS(v)
	}
}

// flags makes one field of several booleans, the first in the lowest bit.
func (c *codec) flags(fields ...*bool) {
	var bits int64
	for i, f := range fields {
		if *f {
			bits |= 1 << i
		}
	}
	c.ints(&bits)
	if !c.decoding {
		return
	}
	for i, f := range fields {
		*f = bits&(1<<i) != 0
	}
}

func (c *codec) bytes(f *[]byte) {
	n := int64(len(*f))
	c.ints(&n)
	switch {
	case !c.decoding:
		c.b = append(c.b, *f...)
	case n < 0 || n > int64(len(c.b)):
		c.short = true
	default:
		*f, c.b = c.b[:n:n], c.b[n:]
	}
}

func (c *codec) text(f *string) {
	b := []byte(*f)
	c.bytes(&b)
	if c.decoding {
		*f = string(b)
	}
}
