package pending

import (
	"bytes"
	"fmt"
	"slices"
	"sort"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
)

// Lease reads a lease.
func (r *Rows) Lease(id int64) (l stored.Lease, found bool, err error) {
	var words [3]uint64
	var inline []byte
	found, err = r.get(stored.AppendLeaseKey(nil, id), words[:], &inline)
	return stored.LeaseOf(words, inline), found, err
}

// Attached lists the keys of a lease in their order.
func (r *Rows) Attached(id int64, l *stored.Lease) ([][]byte, error) {
	keys := make([][]byte, 0, l.Keys)
	if len(l.Inline) > 0 {
		keys = append(keys, bytes.Clone(l.Inline))
	}
	if int64(len(keys)) < l.Keys {
		if err := r.attachments(id, func(key []byte) { keys = append(keys, key) }); err != nil {
			return nil, err
		}
		slices.SortFunc(keys, bytes.Compare)
	}
	if int64(len(keys)) != l.Keys {
		return nil, fmt.Errorf("%w: lease %016x has %d keys, not %d", store.ErrCorrupt, uint64(id), len(keys), l.Keys)
	}
	return keys, nil
}

// PutLease writes the row of a lease.
func (b *Batch) PutLease(id int64, l *stored.Lease) {
	words, n := [...]uint64{uint64(l.TTLMillis), uint64(l.Granted), uint64(l.Keys), uint64(l.Since), 0}, 3
	if l.Since != 0 {
		words[2], n = words[2]|stored.LeaseHasSince, 4
	}
	if l.Owner != 0 {
		words[2], words[n], n = words[2]|stored.LeaseHasOwner, l.Owner, n+1
	}
	b.Rows.Put(b.Row(stored.AppendLeaseKey(b.Arena.Alloc(stored.LeaseKeyBytes), id), l.Inline, words[:n]...))
}

// Sample returns some of a lease's keys. The sorted boundaries divide the key space into intervals, and the sample has at least
// one key from each interval in which the lease has keys. It costs one seek for each such interval.
func (r *Rows) Sample(id int64, l *stored.Lease, boundaries [][]byte) (keys [][]byte, err error) {
	if len(l.Inline) > 0 {
		keys = append(keys, l.Inline)
	}
	if !r.detached[id] {
		stored, err := r.sampleStored(id, boundaries)
		if err != nil {
			return nil, err
		}
		keys = append(keys, stored...)
	}
	lower, upper := stored.AttachmentBounds(id)
	r.written(lower, upper, func(v *rowVersion) {
		if !v.Delete {
			keys = append(keys, v.Key[stored.AttachmentHeaderBytes:])
		}
	})
	return keys, nil
}

// sampleStored is the part of Sample that reads the store. It skips the keys whose attachment to the lease the batch has changed.
func (r *Rows) sampleStored(id int64, boundaries [][]byte) (keys [][]byte, err error) {
	lower, upper := stored.AttachmentBounds(id)
	for {
		var first []byte
		err := stored.ScanRows(r.View, lower, upper, nil, nil, func(stateKey []byte) (bool, error) {
			if r.find(stateKey) == nil {
				first = bytes.Clone(stateKey[stored.AttachmentHeaderBytes:])
			}
			return first == nil, nil
		})
		if err != nil || first == nil {
			return keys, err
		}
		keys = append(keys, first)
		next := sort.Search(len(boundaries), func(i int) bool { return bytes.Compare(boundaries[i], first) > 0 })
		if next == len(boundaries) {
			return keys, nil
		}
		lower = stored.AppendAttachmentKey(nil, id, boundaries[next])
	}
}
