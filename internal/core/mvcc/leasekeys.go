package mvcc

import (
	"bytes"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
)

// checkLeaseRoom returns an error if a lease cannot take another key. Ending a lease loads all its keys into memory, so a large
// lease accepts only short keys. These errors are remembered with message ids, so their texts must not change.
func (b *batch) checkLeaseRoom(id int64, l *stored.Lease, key []byte) error {
	limits := &b.m.limits
	switch {
	case l.Keys < int64(limits.leaseKeys):
		return nil
	case !capability.LargeLeases.In(b.roster), l.Keys >= int64(limits.largeLeaseKeys):
		return api.Errorf(api.KindTooLarge, "lease %016x has %d keys already: grant another", uint64(id), l.Keys)
	case len(key) > api.MaxLargeLeaseKeyBytes:
		return api.Errorf(api.KindTooLarge, "lease %016x has %d keys already, and takes only keys of up to %d bytes: grant another",
			uint64(id), l.Keys, api.MaxLargeLeaseKeyBytes)
	}
	return nil
}

// leaseKeys describes the keys that the end of a lease deletes.
type leaseKeys struct {
	id      int64    // the id of the lease
	keys    [][]byte // all keys that are attached to the lease, sorted
	inline  []byte   // the key that is stored in the lease's row and has no attachment row; may be empty
	expired bool     // the lease has expired, and was not revoked
}

// deleteLeaseKeys adds the deletes of a lease's keys to the current command.
func (b *batch) deleteLeaseKeys(l *leaseKeys) error {
	b.expect(len(l.keys), len(l.keys))
	return b.eachLeaseKey(l, func(v *pending.Version) error {
		b.Changes = append(b.Changes, v)
		return b.boundRows()
	})
}

// deleteLease deletes the keys of a large lease part by part, so that their rows and events need not all be in memory at once.
// Unlike a deferred range, the keys cannot be hidden as one interval, so each key gets its own version in the batch's overlay of
// pending writes.
func (p *parts) deleteLease(l *leaseKeys) error {
	b := p.b
	err := b.eachLeaseKey(l, func(v *pending.Version) error {
		p.noteContender(v.Key, l.id)
		return p.add(v, p.listsEvents)
	})
	b.logLive(b.Src.Overlay.Current())
	b.Src.Overlay.Keep()
	return err
}

// eachLeaseKey deletes each key of a lease and the row that attaches the key to the lease, and passes the change to add.
func (b *batch) eachLeaseKey(l *leaseKeys, add func(*pending.Version) error) error {
	read := pending.NewHeadReader(&b.Src, l.keys)
	defer read.Close()
	for _, key := range l.keys {
		rec, found, changed, err := read.Next()
		if err != nil {
			return err
		}
		if !found || rec.Lease != l.id {
			return fmt.Errorf("%w: key %q is not attached to lease %016x as the lease says", store.ErrCorrupt, key, uint64(l.id))
		}
		if !bytes.Equal(key, l.inline) {
			b.Muts = append(b.Muts, stored.Deletion(b.Arena.AttachmentKey(l.id, key), b.Src.TS))
		}
		v := b.Versions.One()
		*v = b.Deletion(key, &rec, l.expired)
		v.Forgotten = !changed
		b.WriteRecord(v, rec.Chunks())
		b.Src.Overlay.Put(v)
		if err := add(v); err != nil {
			return err
		}
	}
	b.Rows.Detach(l.id)
	return nil
}
