package stored

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// The state keys. Integers are big-endian. The format of each value is documented where it is encoded: in record.go, change.go
// and meta.go, at pending.Batch.Row, and in package dedup.
//
//	'k' | user key                                   record
//	'c' | length of key 2 | user key | number 4      one chunk of a large value
//	'r' | last revision 8 | block 4                  changes of revisions
//	'i' | revision 8 | sub 4 | chunk 1               a put that its own revision deleted: transient.go
//	'd' | number of the first 8                      remembered message ids
//	'l' | id 8                                       lease
//	'a' | id 8 | user key                            attachment of a key to a lease
//	't' | user key                                   time to live of a key
//	'n' | user key                                   segment of live keys that begins there
//	'e'                                              elapsed time
//	'g'                                              roster
//	'u' | kind 1 | name                              settings, users and roles
//	'p', 'v'                                         retention rules and their rows: package retention
//	'J' | number 8, or nothing                       package backuppages
//	'b' | name                                       package buckets
//	'q', 'Q'                                         package quotas
//	'x', 'X', 'y'                                    marks of purges: purge.go
//	'm'                                              meta
//
// Every row that a command writes has the command's TS. A record that several commands of an entry share has the TS of the last
// of them, and the meta record has the TS of the end of its entry. segments.go describes the TS of segments.
const (
	PrefixKey        = 'k'
	PrefixChunk      = 'c'
	PrefixChange     = 'r'
	PrefixTransient  = 'i'
	PrefixDedup      = 'd'
	PrefixLease      = 'l'
	PrefixAttachment = 'a'
	PrefixTTL        = 't'
	PrefixSegment    = 'n'
	PrefixElapsed    = 'e'
	PrefixRoster     = 'g'
	PrefixAuth       = 'u'
	PrefixMeta       = 'm'
	PrefixPurge      = 'x'
	PrefixPurgeIndex = 'X'
	PrefixPurges     = 'y'
)

// RecordBytes is the approximate size limit of a row that holds the changes of several revisions, or several remembered message
// ids.
const RecordBytes = 32 << 10

// AppendUserKey appends the state key of a user key's record.
func AppendUserKey(b, key []byte) []byte { return append(append(b, PrefixKey), key...) }

// AppendChunkKey appends the state key of chunk n of a key's value.
func AppendChunkKey(b, key []byte, n int) []byte {
	b = binary.BigEndian.AppendUint16(append(b, PrefixChunk), uint16(len(key)))
	return binary.BigEndian.AppendUint32(append(b, key...), uint32(n))
}

// ChangeKeyBytes is the length of a change record's key.
const ChangeKeyBytes = 1 + 8 + 4

// AppendChangeKey appends the state key of the change record that ends with a revision.
func AppendChangeKey(b []byte, revision int64, block int) []byte {
	b = binary.BigEndian.AppendUint64(append(b, PrefixChange), uint64(revision))
	return binary.BigEndian.AppendUint32(b, uint32(block))
}

// SlotKeyBytes is the length of the state key of a row of remembered message ids.
const SlotKeyBytes = 1 + 8

// AppendSlotKey appends the state key of a row of remembered message ids. first is the sequence number of the row's first id.
func AppendSlotKey(b []byte, first uint64) []byte {
	return binary.BigEndian.AppendUint64(append(b, PrefixDedup), first)
}

// DecodeSlotKey is the inverse of AppendSlotKey.
func DecodeSlotKey(b []byte) (first uint64, err error) {
	if len(b) != SlotKeyBytes || b[0] != PrefixDedup {
		return 0, fmt.Errorf("%w: dedup key %x", store.ErrCorrupt, b)
	}
	return binary.BigEndian.Uint64(b[1:]), nil
}

// LeaseKeyBytes is the length of a lease's state key.
const LeaseKeyBytes = 1 + 8

// AppendLeaseKey appends the state key of a lease.
func AppendLeaseKey(b []byte, id int64) []byte {
	return binary.BigEndian.AppendUint64(append(b, PrefixLease), uint64(id))
}

// AttachmentHeaderBytes is the number of bytes before the user key in the state key of a row that attaches a key to a lease.
const AttachmentHeaderBytes = 1 + 8

// AppendAttachmentKey appends the state key of the row that attaches a key to a lease.
func AppendAttachmentKey(b []byte, id int64, key []byte) []byte {
	return append(binary.BigEndian.AppendUint64(append(b, PrefixAttachment), uint64(id)), key...)
}

// AttachmentBounds returns the range of state keys of the rows that attach keys to the lease id.
func AttachmentBounds(id int64) (lower, upper []byte) {
	lower = AppendAttachmentKey(nil, id, nil)
	if uint64(id) == math.MaxUint64 {
		return lower, []byte{PrefixAttachment + 1}
	}
	return lower, AppendAttachmentKey(nil, id+1, nil)
}

// AppendTTLKey appends the state key of a key's time to live.
func AppendTTLKey(b, key []byte) []byte { return append(append(b, PrefixTTL), key...) }

// AppendSegmentKey appends the state key of the segment that begins with a key.
func AppendSegmentKey[K string | []byte](b []byte, key K) []byte {
	return append(append(b, PrefixSegment), key...)
}

// DecodeChangeKey is the inverse of AppendChangeKey.
func DecodeChangeKey(b []byte) (revision int64, block int, err error) {
	if len(b) != ChangeKeyBytes || b[0] != PrefixChange {
		return 0, 0, fmt.Errorf("%w: change key %x", store.ErrCorrupt, b)
	}
	return int64(binary.BigEndian.Uint64(b[1:])), int(binary.BigEndian.Uint32(b[9:])), nil
}

// UserBounds converts a request's range [key, end) to a range of state keys. An end of "\x00" means all keys from key on.
func UserBounds(key, end []byte) (lower, upper []byte) {
	lower = AppendUserKey(nil, key)
	if keyspace.Unbounded(end) {
		return lower, []byte{PrefixKey + 1}
	}
	return lower, AppendUserKey(nil, end)
}

// Deletion returns the mutation that deletes a row.
func Deletion(stateKey []byte, ts store.TS) store.Mutation {
	return store.Mutation{Key: stateKey, TS: ts, Delete: true}
}
