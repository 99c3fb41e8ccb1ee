package stored

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// A change record says what consecutive revisions of one entry changed:
//
//	crc32c 4 | format 1 | last 1 | first revision 8 | index 8 | revisions
//	revision: command 2 | count 2 | [metadata] | count x (kind 1 | length of key 2 | key)
//
// A revision's metadata is stored only if changeHasRevisionMeta is set in its field "command". Otherwise it equals the metadata
// of the previous revision in the record, or is zero for the first revision. Records of format 2 have no metadata.
//
// A record's state key has the last of its revisions, so that a seek to any revision finds the record that holds it. A revision
// with more than BlockChanges changes has records of its own, which are numbered blocks of BlockChanges changes each. The first
// change of a block has the sub-revision block*BlockChanges. Every other record is block 0.
//
// The records of one entry can overlap: when release 0.3.0 replayed an entry of an earlier release, it wrote its own records next
// to the existing ones. Overlapping records agree, and readers skip the changes that they have already seen.
//
// The field "last" is 0 if another block of the same revision follows. The field "kind" is the result of Change.kind. The TS of a
// revision is that of its command in the entry at index. The checksum covers the state key and everything after itself.
const (
	changeFormat             = 2
	changeFormatRevisionMeta = 3
	changeHasRevisionMeta    = 1 << 15
	ChangeHeaderBytes        = 4 + 1 + 1 + 8 + 8
	// BlockChanges is the number of changes in a block, which is one change record of a large revision. It is small enough that a
	// block of the longest keys fits into one value of the store. It is fixed, so that dividing a sub-revision by it gives the
	// block's number.
	BlockChanges = 128
)

// This fails to compile unless a block of the longest keys fits into a state value.
const _ = uint(store.MaxStateValueBytes - ChangeHeaderBytes - 4 - RevisionMetaFixedBytes - api.MaxUserNameBytes - api.MaxNoteBytes - BlockChanges*(3+api.MaxKeyBytes))

// Change is what a change record says about one changed key.
type Change struct {
	Deleted bool
	Expired bool // deleted because its lease or time to live expired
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

// OpenChanges is the change record that collects the revisions of the log entry that is being applied.
type OpenChanges struct {
	Data        []byte // the encoded revisions
	first, Last int64
	Changes     int
	TS          store.TS     // the TS of the last revision
	revMeta     RevisionMeta // the metadata of the last revision
	withMeta    bool         // Data contains metadata
}

// Begin adds a revision with count changes. The caller must then call Add for each of them.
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

// AppendTo appends the encoded record to b. last is false if another block of the same revision follows.
func (o *OpenChanges) AppendTo(b, recordKey []byte, last bool) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 0, changeFormat, Bit(last))
	if o.withMeta {
		b[start+4] = changeFormatRevisionMeta
	}
	b = binary.BigEndian.AppendUint64(b, uint64(o.first))
	b = binary.BigEndian.AppendUint64(b, o.TS.Index())
	b = append(b, o.Data...)
	binary.BigEndian.PutUint32(b[start:], Checksum(recordKey, b[start+4:]))
	return b
}

// ChangeRecord iterates over the changes of a record. The keys share memory with the value that it was decoded from.
type ChangeRecord struct {
	First, Last int64
	Block       int
	Complete    bool // no further block of the same revision follows
	Index       uint64

	// The current change, after Next has returned true:
	Change
	At      api.Position
	TS      store.TS     // the TS of its revision
	RevMeta RevisionMeta // the metadata of its revision
	End     bool         // the current change is the last of its revision

	rest []byte
	left int // how many changes of the current revision are left in rest
}

func decodeChangeRecord(recordKey, b []byte) (r ChangeRecord, err error) {
	if r.Last, r.Block, err = DecodeChangeKey(recordKey); err != nil {
		return r, err
	}
	if len(b) < ChangeHeaderBytes || binary.BigEndian.Uint32(b) != Checksum(recordKey, b[4:]) {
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
