package mvcc

import (
	"bytes"
	"fmt"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/core/roster"
	"github.com/kvorum/kvorum/libs/core/store"
)

// checkLeaseRoom refuses one more key for a lease that is full. The end of a lease has all its keys in memory, so
// a large lease takes only short ones. These errors are remembered with message ids.
func (b *batch) checkLeaseRoom(id int64, l *lease, key []byte) error {
	limits := &b.m.limits
	switch {
	case l.keys < int64(limits.leaseKeys):
		return nil
	case b.roster.GetVersion() < roster.Version7, l.keys >= int64(limits.largeLeaseKeys):
		return api.Errorf(api.KindTooLarge, "lease %016x has %d keys already: grant another", uint64(id), l.keys)
	case len(key) > api.MaxLargeLeaseKeyBytes:
		return api.Errorf(api.KindTooLarge, "lease %016x has %d keys already, and takes only keys of up to %d bytes: grant another",
			uint64(id), l.keys, api.MaxLargeLeaseKeyBytes)
	}
	return nil
}

// leaseKeys are the keys that the end of a lease deletes.
type leaseKeys struct {
	id      int64
	keys    [][]byte // in order
	inline  []byte   // the one that has no attachment row
	expired bool
}

// deleteLeaseKeys adds the deletes of a lease's keys to the current command.
func (b *batch) deleteLeaseKeys(l *leaseKeys) error {
	b.expect(len(l.keys), len(l.keys))
	return b.eachLeaseKey(l, func(v *version) error {
		b.changes = append(b.changes, v)
		return nil
	})
}

// deleteLease makes the changes of a large lease part by part, so that their rows and events need not be in
// memory at once. Its keys are not a range that the overlay could hide, so each of them still gets a version there.
func (p *parts) deleteLease(l *leaseKeys) error {
	b := p.b
	err := b.eachLeaseKey(l, func(v *version) error {
		p.noteContender(v.key)
		return p.add(v, p.listed)
	})
	b.liveChanges = appendLiveChanges(b.liveChanges, b.src.over.all[b.src.over.kept.versions:])
	b.src.over.keep()
	return err
}

// eachLeaseKey writes the delete of each key and of its attachment, and passes the change to add.
func (b *batch) eachLeaseKey(l *leaseKeys, add func(*version) error) error {
	read := newHeadReader(&b.src, l.keys)
	defer read.close()
	for _, key := range l.keys {
		rec, found, changed, err := read.next()
		if err != nil {
			return err
		}
		if !found || rec.lease != l.id {
			return fmt.Errorf("%w: key %q is not attached to lease %016x as the lease says", store.ErrCorrupt, key, uint64(l.id))
		}
		if !bytes.Equal(key, l.inline) {
			b.muts = append(b.muts, deletion(b.arena.attachmentKey(l.id, key), b.src.ts))
		}
		v := b.versions.one()
		*v = b.deletion(key, &rec, l.expired)
		v.forgotten = !changed
		b.writeRecord(v, rec.chunks())
		b.src.over.put(v)
		if err := add(v); err != nil {
			return err
		}
	}
	b.rows.detach(l.id)
	return nil
}
