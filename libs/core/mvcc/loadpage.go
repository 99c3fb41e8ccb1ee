package mvcc

import (
	"fmt"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
	"github.com/kvorum/kvorum/libs/core/store"
)

// LoadedLeaseMillis is the time to live of a lease that events name and no page tells.
const LoadedLeaseMillis = 60 * 60 * 1000

// keys loads the leases and keys of a page.
func (l *Loader) keys(b *batch, p *kvpb.BackupPage) error {
	for _, lease := range p.Leases {
		if err := b.loadLease(lease.Id, lease.TtlMillis); err != nil {
			return err
		}
	}
	b.expect(0, len(p.Kvs))
	first := l.loaded == 0
	for i, kv := range p.Kvs {
		if err := l.key(kv, b.meta.revision); err != nil {
			return err
		}
		if kv.ModRevision == b.meta.revision {
			l.base.addPut(kv, subOf(p, i))
		}
		if err := b.loadKey(kv, subOf(p, i)); err != nil {
			return fmt.Errorf("the key %q of the backup: %w", kv.Key, err)
		}
	}
	b.m.segments.fill(p.Kvs, first, b.m.limits.segmentKeys)
	return b.commit()
}

// subOf returns the place of a page's key inside its revision. Older backups do not have it.
func subOf(p *kvpb.BackupPage, i int) int64 {
	if i >= len(p.Subs) {
		return 0
	}
	return p.Subs[i]
}

// loadKey puts a key that the state does not have, as it was.
func (b *batch) loadKey(kv *kvpb.KeyValue, sub int64) error {
	if err := b.takes(kv); err != nil {
		return err
	}
	v := b.versions.one()
	v.key, v.ts = kv.Key, b.src.ts
	v.rec = &record{
		mod: kv.ModRevision, create: kv.CreateRevision, version: kv.Version, lease: kv.Lease, ttl: kv.TtlMillis,
		sub: uint32(sub), size: uint32(len(kv.Value)), value: kv.Value, stamp: stampOf(kv), owned: kv.BucketOwned,
	}
	b.meta.time = max(b.meta.time, kv.TimeNanos)
	if err := b.attach(kv.Key, 0, kv.Lease); err != nil {
		return err
	}
	b.keepTTL(kv.Key, &record{}, v.rec)
	b.writeRecord(v, 0)
	b.m.digest.loaded(v)
	return nil
}

// takes refuses what nobody could have put, and grants the lease that is missing.
func (b *batch) takes(kv *kvpb.KeyValue) error {
	if err := checkLoadedPut(kv); err != nil || kv.Lease == 0 {
		return err
	}
	if _, found, err := b.rows.lease(kv.Lease); found || err != nil {
		return err
	}
	return b.loadLease(kv.Lease, LoadedLeaseMillis)
}

// loadLease grants a lease, or gives it another time to live.
func (b *batch) loadLease(id, ttlMillis int64) error {
	if err := checkLoadedLease(id, ttlMillis); err != nil {
		return err
	}
	l, found, err := b.rows.lease(id)
	if err != nil {
		return err
	}
	if !found {
		_, err = b.grant(&kvpb.LeaseGrantRequest{Id: id, TtlMillis: ttlMillis})
		return err
	}
	l.ttlMillis = ttlMillis
	b.putLease(id, &l)
	b.m.digest.granted(id, &l)
	return nil
}

// fill makes segments of keys that come after all others.
func (s *segments) fill(kvs []*kvpb.KeyValue, first bool, full int) {
	for size := full * 3 / 4; len(kvs) > 0; first = false {
		n := min(size, len(kvs))
		g := &segment{first: string(kvs[0].Key)}
		if first {
			g = s.of(nil)
		}
		s.reshape(g, int64(n))
		kvs = kvs[n:]
	}
}

// events applies whole revisions, as many as an entry can have, and returns the rest.
func (l *Loader) events(b *batch, events []*kvpb.Event, markings map[int64]retained.Marking) ([]*kvpb.Event, error) {
	index := b.src.ts.Index()
	for n := 0; n < store.MaxCommands && len(events) > 0; n++ {
		b.begin(store.At(index, n))
		b.stamp, b.marking = stampOf(events[0].GetKv()), markings[b.meta.revision+1]
		b.meta.time = max(b.meta.time, b.stamp.time)
		for last := false; !last; events = events[1:] {
			if len(events) == 0 {
				return nil, errPartialRevision(b.meta.revision + 1)
			}
			if err := b.replay(events[0]); err != nil {
				return nil, err
			}
			last = events[0].Last
		}
		if err := b.commit(); err != nil {
			return nil, err
		}
	}
	return events, nil
}

// replay makes the change that an event tells.
func (b *batch) replay(e *kvpb.Event) error {
	kv, revision := e.GetKv(), b.meta.revision+1
	if kv.GetModRevision() != revision {
		return errEventRevision(kv, revision)
	}
	if err := checkLoadedStamp(kv); err != nil {
		return err
	}
	if v := b.src.over.find(kv.Key, b.src.ts); v != nil && v.ts == b.src.ts {
		return errChangedTwice(kv, revision)
	}
	prev, found, err := b.src.head(kv.Key)
	switch {
	case err != nil:
		return err
	case e.Type == kvpb.Event_DELETE && found:
		if err := b.remove(kv.Key, &prev, e.Expired); err != nil {
			return err
		}
		b.changes[len(b.changes)-1].purged = e.Purged && !e.Expired
		return nil
	case marksAbsentKey(e):
		return b.addMarker(kv.Key, e.Purged)
	case e.Type == kvpb.Event_PUT:
		if err := b.takes(kv); err != nil {
			return fmt.Errorf("the key %q of the backup: %w", kv.Key, err)
		}
		resp, err := b.putOwned(&kvpb.PutRequest{Key: kv.Key, Value: kv.Value, Lease: kv.Lease, TtlMillis: kv.TtlMillis}, nil, kv.BucketOwned)
		if err != nil {
			return err
		}
		if resp.Kv.Version == kv.Version && resp.Kv.CreateRevision == kv.CreateRevision {
			return nil
		}
	}
	return errEventMismatch(kv, revision)
}
