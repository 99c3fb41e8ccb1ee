package mvcc

import (
	"bytes"
	"fmt"

	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func timerOfLease(id int64, l *stored.Lease) Timer {
	return Timer{Lease: id, TTLMillis: l.TTLMillis, Generation: uint64(l.Granted), Since: l.Since}
}

func errLeaseNotFound(id int64) *api.Error {
	return api.Errorf(api.KindLeaseNotFound, "lease %016x does not exist", uint64(id))
}

func (b *batch) grant(r *kvpb.LeaseGrantRequest, principal string) (*kvpb.LeaseGrantResponse, error) {
	if _, found, err := b.Rows.Lease(r.Id); err != nil {
		return nil, err
	} else if found {
		return nil, api.Errorf(api.KindLeaseExists, "lease %016x exists: choose another id, or none", uint64(r.Id))
	}
	l := stored.Lease{TTLMillis: r.TtlMillis, Granted: b.Src.TS, Since: b.m.elapsed}
	if err := b.own(&l, principal); err != nil {
		return nil, err
	}
	b.PutLease(r.Id, &l)
	b.m.digest.Granted(r.Id, &l)
	b.timers = append(b.timers, timerOfLease(r.Id, &l))
	return &kvpb.LeaseGrantResponse{Revision: b.meta.Revision, Id: r.Id, TtlMillis: r.TtlMillis}, nil
}

func (b *batch) revoke(r *kvpb.LeaseRevokeRequest) (*kvpb.LeaseRevokeResponse, error) {
	l, found, err := b.Rows.Lease(r.Id)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, errLeaseNotFound(r.Id)
	}
	return b.endLease(r.Id, &l, false)
}

// endLease deletes a lease with its keys.
func (b *batch) endLease(id int64, l *stored.Lease, expired bool) (*kvpb.LeaseRevokeResponse, error) {
	attached, err := b.Rows.Attached(id, l)
	if err != nil {
		return nil, err
	}
	keys := &leaseKeys{id: id, inline: l.Inline, keys: attached, expired: expired}
	if len(attached) > b.m.limits.leaseKeys {
		b.deferred.lease, b.deferred.keys = keys, len(attached)
	} else if err := b.deleteLeaseKeys(keys); err != nil {
		return nil, err
	}
	b.Rows.Put(stored.Deletion(stored.AppendLeaseKey(b.Arena.Alloc(stored.LeaseKeyBytes), id), b.Src.TS))
	b.m.digest.Revoked(id)
	b.m.owners.add(l.Owner, -1)
	b.timers = append(b.timers, Timer{Lease: id, Generation: uint64(l.Granted), Gone: true})
	return &kvpb.LeaseRevokeResponse{Revision: b.CurrentRevision(), Deleted: int64(len(attached))}, nil
}

// attach moves a key from the lease it is attached to, if any, to another, if
// any.
func (b *batch) attach(key []byte, from, to int64) error {
	if from == to {
		return nil // a lease with a key exists
	}
	if to != 0 {
		l, found, err := b.Rows.Lease(to)
		if err != nil {
			return err
		}
		if !found {
			return errLeaseNotFound(to)
		}
		if err := b.checkLeaseRoom(to, &l, key); err != nil {
			return err
		}
		if l.Keys++; len(l.Inline) == 0 {
			l.Inline = key
		} else {
			b.Rows.Put(b.Row(b.Arena.AttachmentKey(to, key), nil))
		}
		b.PutLease(to, &l)
	}
	if from != 0 {
		l, found, err := b.Rows.Lease(from)
		if err != nil {
			return err
		}
		if !found {
			return fmt.Errorf("%w: key %q is attached to lease %016x, which does not exist", store.ErrCorrupt, key, uint64(from))
		}
		if l.Keys--; bytes.Equal(key, l.Inline) {
			l.Inline = nil
		} else {
			b.Rows.Put(stored.Deletion(b.Arena.AttachmentKey(from, key), b.Src.TS))
		}
		b.PutLease(from, &l)
	}
	return nil
}

// HasLeases tells of each lease whether it exists.
func (p *Published) HasLeases(ids []int64) ([]bool, error) {
	_, view, err := p.open()
	if err != nil {
		return nil, err
	}
	defer view.Close()
	r, alive := pending.Rows{View: view}, make([]bool, len(ids))
	for i, id := range ids {
		if _, alive[i], err = r.Lease(id); err != nil {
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
	err = stored.ScanLeases(view, after, func(id int64, _ *stored.Lease) (bool, error) {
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
