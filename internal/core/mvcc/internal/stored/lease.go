package stored

import (
	"encoding/binary"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/store"
)

// Lease is the state of one lease. Each key that is attached to the lease names it in the key's record, and has a separate
// attachment row. The exception is one key, which is stored in the field Inline instead. Most leases have only one key, and so
// need only one row.
type Lease struct {
	TTLMillis int64
	Granted   store.TS // the TS of the grant, which distinguishes this lease from others that had the same id
	Keys      int64    // the number of attached keys
	Inline    []byte   // the attached key that has no attachment row; may be empty
	Since     int64    // the cluster's elapsed time at which the lease's timer started: see mvcc.Timer.Since
	Owner     uint64   // the id of the user who granted it, from cluster version 6 on; 0 for none
}

// These flags are high bits of the number of keys in a lease's row. They say which optional 8-byte fields precede the inline key,
// in this order.
const (
	LeaseHasSince = 1 << 63
	LeaseHasOwner = 1 << 62
)

// LeaseOf decodes the words and the tail of a lease's row.
func LeaseOf(words [3]uint64, inline []byte) Lease {
	l := Lease{TTLMillis: int64(words[0]), Granted: store.TS(words[1]), Keys: int64(words[2] &^ (LeaseHasSince | LeaseHasOwner)), Inline: inline}
	if words[2]&LeaseHasSince != 0 && len(inline) >= 8 {
		l.Since, l.Inline = int64(binary.BigEndian.Uint64(inline)), inline[8:]
	}
	if words[2]&LeaseHasOwner != 0 && len(l.Inline) >= 8 {
		l.Owner, l.Inline = binary.BigEndian.Uint64(l.Inline), l.Inline[8:]
	}
	return l
}

// IsEmptyLease reports whether m writes a lease without keys.
func IsEmptyLease(m *store.Mutation) bool {
	var words [3]uint64
	var tail []byte
	return m.Key[0] == PrefixLease && DecodeRow(m.Key, m.Value, words[:], &tail) == nil && LeaseOf(words, tail).Keys == 0
}

// ScanLeases calls fn for the leases with ids greater than after, as unsigned
// numbers, in their order, until it returns false or fails.
func ScanLeases(view store.View, after int64, fn func(id int64, l *Lease) (bool, error)) error {
	var words [3]uint64
	var inline []byte
	lower := append(AppendLeaseKey(nil, after), 0)
	return ScanRows(view, lower, []byte{PrefixLease + 1}, words[:], &inline, func(stateKey []byte) (bool, error) {
		if len(stateKey) != LeaseKeyBytes {
			return false, fmt.Errorf("%w: lease key %x", store.ErrCorrupt, stateKey)
		}
		l := LeaseOf(words, inline)
		return fn(int64(binary.BigEndian.Uint64(stateKey[1:])), &l)
	})
}
