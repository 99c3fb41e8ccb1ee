package stored

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/row"
	"github.com/kvorum/kvorum/libs/core/store"
)

// A change record says what consecutive revisions of one entry changed:
//
//	crc32c 4 | format 1 | last 1 | first revision 8 | index 8 | revisions
//	revision: command 2 | count 2 | [metadata] | count x (kind 1 | length of key 2 | key)
//
// A revision has the metadata of the one before it in the record, the first one the zero
// value, unless changeHasRevisionMeta is set in its command. Records of format 2 have no metadata.
//
// Its key names the last of its revisions, so that a seek from a revision finds
// the record that holds it. A revision of more than BlockChanges changes has
// records to itself, numbered blocks of so many changes each: the first change
// of a block has the sub block*BlockChanges. Every other record is block 0.
//
// Records of one entry can overlap, because 0.3.0 replayed entries of earlier releases
// beside their records. Overlapping records agree, and readers skip what they have seen.
//
// Last is 0 where another block of the same revision follows. A kind is one of
// Change.kind. The TS of a revision is that of its command in the entry at
// index. The checksum covers the state key and everything after itself.
const (
	changeFormat             = 2
	changeFormatRevisionMeta = 3
	changeHasRevisionMeta    = 1 << 15
	ChangeHeaderBytes        = 4 + 1 + 1 + 8 + 8
	// BlockChanges keeps a block of the longest keys within the size of a state
	// value, and finds the block of a sub by division.
	BlockChanges = 128
)

// A block of the longest keys fits into a state value.
const _ = uint(store.MaxStateValueBytes - ChangeHeaderBytes - 4 - RevisionMetaFixedBytes - api.MaxUserNameBytes - api.MaxNoteBytes - BlockChanges*(3+api.MaxKeyBytes))

// Change is what a change record says about one changed key.
type Change struct {
	Deleted bool
	Expired bool // deleted because its time had run out
	Purged  bool // deleted by a purge of the NATS KeyValue API
	// Transient is set for a put whose key the same revision deletes: see transient.go.
	Transient bool
	Key       []byte
}

const (
	changePut = iota
	changeDelete
	changeExpire
	changePurge
	changeTransientPut // from cluster version 7 on
)

func (c *Change) kind() byte {
	switch {
	case c.Expired:
		return changeExpire
	case c.Purged:
		return changePurge
	case c.Deleted:
		return changeDelete
	case c.Transient:
		return changeTransientPut
	}
	return changePut
}

// OpenChanges is the change record that the entry being applied fills.
type OpenChanges struct {
	Data        []byte // the revisions
	first, Last int64
	Changes     int
	TS          store.TS     // of the last revision
	revMeta     RevisionMeta // of the last revision
	withMeta    bool         // data has metadata
}

// Begin adds a revision of so many changes, which add then adds.
func (o *OpenChanges) Begin(revision int64, ts store.TS, count int, s *RevisionMeta) {
	if o.Changes == 0 {
		o.first = revision
	}
	o.Last, o.TS = revision, ts
	differs := *s != o.revMeta
	o.Data = binary.BigEndian.AppendUint16(o.Data, uint16(ts%store.MaxCommands)|uint16(Bit(differs))*changeHasRevisionMeta)
	o.Data = binary.BigEndian.AppendUint16(o.Data, uint16(count))
	if differs {
		o.Data, o.revMeta, o.withMeta = AppendRevisionMeta(o.Data, s), *s, true
	}
}

// Add adds a change to the revision that Begin has added last.
func (o *OpenChanges) Add(c Change) {
	o.Changes++
	o.Data = append(o.Data, c.kind())
	o.Data = binary.BigEndian.AppendUint16(o.Data, uint16(len(c.Key)))
	o.Data = append(o.Data, c.Key...)
}

// Reset empties the record and keeps its memory.
func (o *OpenChanges) Reset() { *o = OpenChanges{Data: o.Data[:0]} }

// AppendTo appends the record.
func (o *OpenChanges) AppendTo(b, recordKey []byte, last bool) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 0, changeFormat, Bit(last))
	if o.withMeta {
		b[start+4] = changeFormatRevisionMeta
	}
	b = binary.BigEndian.AppendUint64(b, uint64(o.first))
	b = binary.BigEndian.AppendUint64(b, o.TS.Index())
	b = append(b, o.Data...)
	binary.BigEndian.PutUint32(b[start:], row.Checksum(recordKey, b[start+4:]))
	return b
}

// ChangeRecord walks over the changes of a record. Keys are parts of the value
// that it was decoded from.
type ChangeRecord struct {
	First, Last int64
	Block       int
	Complete    bool // no other block follows
	Index       uint64

	// The current change, after next has returned true:
	Change
	At      api.Position
	TS      store.TS     // of its revision
	RevMeta RevisionMeta // of its revision
	End     bool         // it is the last one of its revision

	rest []byte
	left int // changes of the current revision in rest
}

func decodeChangeRecord(recordKey, b []byte) (r ChangeRecord, err error) {
	if r.Last, r.Block, err = DecodeChangeKey(recordKey); err != nil {
		return r, err
	}
	if len(b) < ChangeHeaderBytes || binary.BigEndian.Uint32(b) != row.Checksum(recordKey, b[4:]) {
		return r, fmt.Errorf("%w: change record %x", store.ErrCorrupt, recordKey)
	}
	if b[4] != changeFormat && b[4] != changeFormatRevisionMeta {
		return r, fmt.Errorf("mvcc: change record %x has format %d, this program supports up to %d: upgrade it", recordKey, b[4], changeFormatRevisionMeta)
	}
	r.Complete, r.First = b[5] == 1, int64(binary.BigEndian.Uint64(b[6:]))
	r.Index, r.rest = binary.BigEndian.Uint64(b[14:]), b[ChangeHeaderBytes:]
	r.At.Revision = r.First - 1
	if b[5] > 1 || store.At(r.Index, 0).Index() != r.Index ||
		r.First > r.Last || (r.First < r.Last && (r.Block > 0 || !r.Complete)) {
		return r, r.malformed()
	}
	return r, nil
}

func (r *ChangeRecord) malformed() error {
	return fmt.Errorf("%w: record of the changes of revisions %d to %d, block %d, is truncated or has unknown changes", store.ErrCorrupt, r.First, r.Last, r.Block)
}

// Next moves to the next change; false after the last one.
func (r *ChangeRecord) Next() (ok bool, err error) {
	if r.left == 0 {
		if r.At.Revision == r.Last && len(r.rest) == 0 {
			return false, nil
		}
		if r.At.Revision == r.Last || len(r.rest) < 4 {
			return false, r.malformed()
		}
		word := int(binary.BigEndian.Uint16(r.rest))
		command := word &^ changeHasRevisionMeta
		r.left = int(binary.BigEndian.Uint16(r.rest[2:]))
		if command >= store.MaxCommands || r.left == 0 || r.left > BlockChanges {
			return false, r.malformed()
		}
		r.At = api.Position{Revision: r.At.Revision + 1, Sub: int64(r.Block*BlockChanges) - 1}
		r.TS, r.rest = store.At(r.Index, command), r.rest[4:]
		if word&changeHasRevisionMeta != 0 {
			before := r.RevMeta
			if r.RevMeta, r.rest, ok = CutRevisionMeta(r.rest); !ok || r.RevMeta == before {
				return false, r.malformed()
			}
		}
	}
	b := r.rest
	if len(b) < 3 || b[0] > changeTransientPut || len(b)-3 < int(binary.BigEndian.Uint16(b[1:])) {
		return false, r.malformed()
	}
	n := 3 + int(binary.BigEndian.Uint16(b[1:]))
	r.Change = Change{Expired: b[0] == changeExpire, Purged: b[0] == changePurge, Transient: b[0] == changeTransientPut, Key: b[3:n:n]}
	r.Deleted = b[0] != changePut && !r.Transient
	r.rest = b[n:]
	r.At.Sub++
	r.left--
	r.End = r.left == 0 && r.Complete
	return true, nil
}

// Bit returns 1 for true and 0 for false.
func Bit(set bool) byte {
	if set {
		return 1
	}
	return 0
}
