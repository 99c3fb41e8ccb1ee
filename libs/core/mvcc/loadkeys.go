package mvcc

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/restore"
)

// subOf returns the place of a page's key inside its revision. Older backups do not have it.
func subOf(p *kvpb.BackupPage, i int) int64 {
	if i >= len(p.Subs) {
		return 0
	}
	return p.Subs[i]
}

// loadKey adds a key that the state does not have, with its revisions.
func loadKey(b *batch, kv *kvpb.KeyValue, sub int64) error {
	if err := ensureLease(b, kv.Lease); err != nil {
		return err
	}
	v := b.versions.one()
	v.key, v.ts = kv.Key, b.src.ts
	v.rec = &record{
		mod: kv.ModRevision, create: kv.CreateRevision, version: kv.Version, lease: kv.Lease, ttl: kv.TtlMillis,
		sub: uint32(sub), size: uint32(len(kv.Value)), value: kv.Value, revMeta: revisionMetaOf(kv), owned: kv.BucketOwned,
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

// ensureLease grants the lease of a key, unless it exists.
func ensureLease(b *batch, id int64) error {
	if id == 0 {
		return nil
	}
	if _, found, err := b.rows.lease(id); found || err != nil {
		return err
	}
	return loadLease(b, id, LoadedLeaseMillis)
}

// loadLease grants a lease or changes its time to live. A time to live of 0 ends it.
func loadLease(b *batch, id, ttlMillis int64) error {
	l, found, err := b.rows.lease(id)
	switch {
	case err != nil, !found && ttlMillis == 0:
	case !found:
		_, err = b.grant(&kvpb.LeaseGrantRequest{Id: id, TtlMillis: ttlMillis}, auth.Anonymous)
	case ttlMillis != 0:
		l.ttlMillis = ttlMillis
		b.putLease(id, &l)
		b.m.digest.granted(id, &l)
	case l.keys > 0:
		err = restore.LeaseError(id)
	default:
		_, err = b.endLease(id, &l, false)
	}
	return err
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

// loadRevision makes a revision from its events.
func loadRevision(b *batch, r restore.Revision) error {
	b.revMeta, b.m.features.retention.Marking = revisionMetaOf(r.Events[0].Kv), r.Marking
	b.meta.time = max(b.meta.time, b.revMeta.time)
	b.rewrites = r.Rewrites
	for _, e := range r.Events {
		if err := loadEvent(b, e); err != nil {
			return err
		}
	}
	return b.commit()
}

// loadRun deletes the keys of a run, as ranges of adjacent keys.
func loadRun(b *batch, run *kvpb.Event) error {
	keys, err := deleterun.Keys(run)
	for err == nil && len(keys) > 0 {
		n := 0
		err = b.src.scan(keys[0], []byte{0}, false, func(i *item) (bool, error) {
			if !bytes.Equal(i.key, keys[n]) {
				return false, nil
			}
			n++
			return n < len(keys), nil
		})
		if err != nil {
			return err
		} else if n == 0 {
			return restore.MismatchError(&kvpb.KeyValue{Key: keys[0], ModRevision: run.Kv.ModRevision})
		}
		b.deferRange(interval{string(keys[0]), keyInterval(keys[n-1]).upper}, n)
		keys = keys[n:]
	}
	return err
}

func loadEvent(b *batch, e *kvpb.Event) error {
	if deleterun.Is(e) {
		return loadRun(b, e)
	}
	kv := e.Kv
	prev, found, err := b.src.head(kv.Key)
	switch {
	case err != nil:
		return err
	case e.Type == kvpb.Event_DELETE && found:
		return b.removeAs(kv.Key, &prev, e.Expired, e.Purged && !e.Expired)
	case restore.MarksAbsentKey(e):
		return b.m.features.store.Delete(kv.Key, e.Purged)
	case e.Type == kvpb.Event_PUT:
		if err := ensureLease(b, kv.Lease); err != nil {
			return restore.KeyError(kv, err)
		}
		resp, err := b.putOwned(&kvpb.PutRequest{Key: kv.Key, Value: kv.Value, Lease: kv.Lease, TtlMillis: kv.TtlMillis}, nil, kv.BucketOwned)
		if err != nil {
			return err
		}
		if resp.Kv.Version == kv.Version && resp.Kv.CreateRevision == kv.CreateRevision {
			return nil
		}
	}
	return restore.MismatchError(kv)
}
