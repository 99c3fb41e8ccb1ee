package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/row"
	"github.com/kvorum/kvorum/libs/core/store"
)

// lease is the state of one lease. Which keys are attached stands in rows of
// their own, and in the records of the keys. Most leases have one key: one stands
// here, and has no row, so that such a lease is read and written at one place.
type lease struct {
	ttlMillis int64
	granted   store.TS // of the command that granted it: no other lease of that id has had it
	keys      int64    // attached
	inline    []byte   // one of the keys; empty for none
	since     int64    // see Timer.Since
	owner     uint64   // the id of the user who granted it, from cluster version 6 on; 0 for none
}

// These flags in the number of keys of a lease's row say which words precede the inline key, in this order.
const (
	leaseHasSince = 1 << 63
	leaseHasOwner = 1 << 62
)

func (l *lease) timer(id int64) Timer {
	return Timer{Lease: id, TTLMillis: l.ttlMillis, Generation: uint64(l.granted), Since: l.since}
}

func errLeaseNotFound(id int64) *api.Error {
	return api.Errorf(api.KindLeaseNotFound, "lease %016x does not exist", uint64(id))
}

func leaseOf(words [3]uint64, inline []byte) lease {
	l := lease{ttlMillis: int64(words[0]), granted: store.TS(words[1]), keys: int64(words[2] &^ (leaseHasSince | leaseHasOwner)), inline: inline}
	if words[2]&leaseHasSince != 0 && len(inline) >= 8 {
		l.since, l.inline = int64(binary.BigEndian.Uint64(inline)), inline[8:]
	}
	if words[2]&leaseHasOwner != 0 && len(l.inline) >= 8 {
		l.owner, l.inline = binary.BigEndian.Uint64(l.inline), l.inline[8:]
	}
	return l
}

// isEmptyLease reports whether m writes a lease without keys.
func isEmptyLease(m *store.Mutation) bool {
	var words [3]uint64
	var tail []byte
	return m.Key[0] == prefixLease && row.Decode(m.Key, m.Value, words[:], &tail) == nil && leaseOf(words, tail).keys == 0
}

// lease reads a lease.
func (r *rows) lease(id int64) (l lease, found bool, err error) {
	var words [3]uint64
	var inline []byte
	found, err = r.get(appendLeaseKey(nil, id), words[:], &inline)
	return leaseOf(words, inline), found, err
}

// attached lists the keys of a lease in their order.
func (r *rows) attached(id int64, l *lease) ([][]byte, error) {
	keys := make([][]byte, 0, l.keys)
	if len(l.inline) > 0 {
		keys = append(keys, bytes.Clone(l.inline))
	}
	if int64(len(keys)) < l.keys {
		if err := r.attachments(id, func(key []byte) { keys = append(keys, key) }); err != nil {
			return nil, err
		}
		slices.SortFunc(keys, bytes.Compare)
	}
	if int64(len(keys)) != l.keys {
		return nil, fmt.Errorf("%w: lease %016x has %d keys, not %d", store.ErrCorrupt, uint64(id), len(keys), l.keys)
	}
	return keys, nil
}

func (b *batch) putLease(id int64, l *lease) {
	words, n := [...]uint64{uint64(l.ttlMillis), uint64(l.granted), uint64(l.keys), uint64(l.since), 0}, 3
	if l.since != 0 {
		words[2], n = words[2]|leaseHasSince, 4
	}
	if l.owner != 0 {
		words[2], words[n], n = words[2]|leaseHasOwner, l.owner, n+1
	}
	b.rows.put(b.row(appendLeaseKey(b.arena.alloc(leaseKeyBytes), id), l.inline, words[:n]...))
}

func (b *batch) grant(r *kvpb.LeaseGrantRequest, principal string) (*kvpb.LeaseGrantResponse, error) {
	if _, found, err := b.rows.lease(r.Id); err != nil {
		return nil, err
	} else if found {
		return nil, api.Errorf(api.KindLeaseExists, "lease %016x exists: choose another id, or none", uint64(r.Id))
	}
	l := lease{ttlMillis: r.TtlMillis, granted: b.src.ts, since: b.m.elapsed}
	if err := b.own(&l, principal); err != nil {
		return nil, err
	}
	b.putLease(r.Id, &l)
	b.m.digest.granted(r.Id, &l)
	b.timers = append(b.timers, l.timer(r.Id))
	return &kvpb.LeaseGrantResponse{Revision: b.meta.revision, Id: r.Id, TtlMillis: r.TtlMillis}, nil
}

func (b *batch) revoke(r *kvpb.LeaseRevokeRequest) (*kvpb.LeaseRevokeResponse, error) {
	l, found, err := b.rows.lease(r.Id)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, errLeaseNotFound(r.Id)
	}
	return b.endLease(r.Id, &l, false)
}

// endLease deletes a lease with its keys.
func (b *batch) endLease(id int64, l *lease, expired bool) (*kvpb.LeaseRevokeResponse, error) {
	attached, err := b.rows.attached(id, l)
	if err != nil {
		return nil, err
	}
	keys := &leaseKeys{id: id, inline: l.inline, keys: attached, expired: expired}
	if len(attached) > b.m.limits.leaseKeys {
		b.deferred.lease, b.deferred.keys = keys, len(attached)
	} else if err := b.deleteLeaseKeys(keys); err != nil {
		return nil, err
	}
	b.rows.put(deletion(appendLeaseKey(b.arena.alloc(leaseKeyBytes), id), b.src.ts))
	b.m.digest.revoked(id)
	b.m.owners.add(l.owner, -1)
	b.timers = append(b.timers, Timer{Lease: id, Generation: uint64(l.granted), Gone: true})
	return &kvpb.LeaseRevokeResponse{Revision: b.currentRevision(), Deleted: int64(len(attached))}, nil
}

// attach moves a key from the lease it is attached to, if any, to another, if
// any.
func (b *batch) attach(key []byte, from, to int64) error {
	if from == to {
		return nil // a lease with a key exists
	}
	if to != 0 {
		l, found, err := b.rows.lease(to)
		if err != nil {
			return err
		}
		if !found {
			return errLeaseNotFound(to)
		}
		if err := b.checkLeaseRoom(to, &l, key); err != nil {
			return err
		}
		if l.keys++; len(l.inline) == 0 {
			l.inline = key
		} else {
			b.rows.put(b.row(b.arena.attachmentKey(to, key), nil))
		}
		b.putLease(to, &l)
	}
	if from != 0 {
		l, found, err := b.rows.lease(from)
		if err != nil {
			return err
		}
		if !found {
			return fmt.Errorf("%w: key %q is attached to lease %016x, which does not exist", store.ErrCorrupt, key, uint64(from))
		}
		if l.keys--; bytes.Equal(key, l.inline) {
			l.inline = nil
		} else {
			b.rows.put(deletion(b.arena.attachmentKey(from, key), b.src.ts))
		}
		b.putLease(from, &l)
	}
	return nil
}

func (a *arena) attachmentKey(id int64, key []byte) []byte {
	return appendAttachmentKey(a.alloc(attachmentHeaderBytes+len(key)), id, key)
}

// scanLeases calls fn for the leases with ids greater than after, as unsigned
// numbers, in their order, until it returns false or fails.
func scanLeases(view store.View, after int64, fn func(id int64, l *lease) (bool, error)) error {
	var words [3]uint64
	var inline []byte
	lower := append(appendLeaseKey(nil, after), 0)
	return row.Scan(view, lower, []byte{prefixLease + 1}, words[:], &inline, func(stateKey []byte) (bool, error) {
		if len(stateKey) != leaseKeyBytes {
			return false, fmt.Errorf("%w: lease key %x", store.ErrCorrupt, stateKey)
		}
		l := leaseOf(words, inline)
		return fn(int64(binary.BigEndian.Uint64(stateKey[1:])), &l)
	})
}

// HasLeases tells of each lease whether it exists.
func (p *Published) HasLeases(ids []int64) ([]bool, error) {
	_, view, err := p.open()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	r, alive := rows{view: view}, make([]bool, len(ids))
	for i, id := range ids {
		if _, alive[i], err = r.lease(id); err != nil {
			return nil, err
		}
	}
	return alive, nil
}

// Leases lists ids of leases greater than after, as unsigned numbers, in their
// order. A limit of 0, or of more than leaseListMax, is leaseListMax.
func (p *Published) Leases(after, limit int64) (*kvpb.LeaseListResponse, error) {
	if limit < 0 {
		return nil, api.Errorf(api.KindBadRequest, "limit %d is negative", limit)
	}
	if limit == 0 || limit > leaseListMax {
		limit = leaseListMax
	}
	p, view, err := p.open()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	resp := &kvpb.LeaseListResponse{Revision: p.Revision}
	err = scanLeases(view, after, func(id int64, _ *lease) (bool, error) {
		if resp.More = int64(len(resp.Ids)) == limit; !resp.More {
			resp.Ids = append(resp.Ids, id)
		}
		return !resp.More, nil
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}
