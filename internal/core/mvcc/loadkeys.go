package mvcc

import (
	"bytes"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/backuppages"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// subOf returns the sub-revision of the page's i-th key, which is its index among the changes of its revision. It returns 0 for
// older backups, which lack sub-revisions.
func subOf(p *kvpb.BackupPage, i int) int64 {
	if i >= len(p.Subs) {
		return 0
	}
	return p.Subs[i]
}

// loadKey adds a key from a backup, keeping the key's original revisions. The state must not have the key yet.
func loadKey(b *batch, kv *kvpb.KeyValue, sub int64) error {
	if err := ensureLease(b, kv.Lease); err != nil {
		return err
	}
	v := b.Versions.One()
	v.Key, v.TS = kv.Key, b.Src.TS
	v.Rec = &stored.Record{
		Mod: kv.ModRevision, Create: kv.CreateRevision, Version: kv.Version, Lease: kv.Lease, TTL: kv.TtlMillis, OwnTTL: kv.OwnTtlMillis,
		Sub: uint32(sub), Size: uint32(len(kv.Value)), Value: kv.Value, RevMeta: stored.RevisionMetaOf(kv), Owned: kv.BucketOwned,
	}
	b.meta.Time = max(b.meta.Time, kv.TimeNanos)
	if err := b.attach(kv.Key, 0, kv.Lease); err != nil {
		return err
	}
	b.keepTTL(kv.Key, &stored.Record{}, v.Rec)
	b.WriteRecord(v, 0)
	b.m.digest.Loaded(v)
	return nil
}

// ensureLease grants a lease that a loaded key refers to, unless the lease exists already.
func ensureLease(b *batch, id int64) error {
	if id == 0 {
		return nil
	}
	if _, found, err := b.Rows.Lease(id); found || err != nil {
		return err
	}
	return loadLease(b, id, LoadedLeaseMillis)
}

// loadLease grants a lease or changes its time to live. If ttlMillis is 0, it ends the lease.
func loadLease(b *batch, id, ttlMillis int64) error {
	l, found, err := b.Rows.Lease(id)
	switch {
	case err != nil, !found && ttlMillis == 0:
	case !found:
		_, err = b.grant(&kvpb.LeaseGrantRequest{Id: id, TtlMillis: ttlMillis}, auth.Anonymous)
	case ttlMillis != 0:
		l.TTLMillis = ttlMillis
		b.PutLease(id, &l)
		b.m.digest.Granted(id, &l)
	case l.Keys > 0:
		err = backuppages.LeaseError(id)
	default:
		_, err = b.endLease(id, &l, false)
	}
	return err
}

// loadRevision applies the events of one revision of a backup.
func loadRevision(b *batch, r backuppages.Revision) error {
	b.RevMeta, b.m.features.retention.Marking = stored.RevisionMetaOf(r.Events[0].Kv), r.Marking
	b.meta.Time = max(b.meta.Time, b.RevMeta.Time)
	b.rewrites = r.Rewrites
	for _, e := range r.Events {
		if err := loadEvent(b, e); err != nil {
			return err
		}
	}
	return b.commit()
}

// loadRun applies an event that packs many deletes (see package deleterun). It deletes each group of adjacent keys as one range.
func loadRun(b *batch, run *kvpb.Event) error {
	keys, err := deleterun.Keys(run)
	for err == nil && len(keys) > 0 {
		n := 0
		err = b.Src.Scan(keys[0], []byte{0}, false, func(i *stored.Item) (bool, error) {
			if !bytes.Equal(i.Key, keys[n]) {
				return false, nil
			}
			n++
			return n < len(keys), nil
		})
		if err != nil {
			return err
		} else if n == 0 {
			return backuppages.MismatchError(&kvpb.KeyValue{Key: keys[0], ModRevision: run.Kv.ModRevision})
		}
		b.deferRange(keyrange.Interval{Lower: string(keys[0]), Upper: keyrange.OfKey(keys[n-1]).Upper}, n)
		keys = keys[n:]
	}
	return err
}

func loadEvent(b *batch, e *kvpb.Event) error {
	if deleterun.Is(e) {
		return loadRun(b, e)
	}
	kv := e.Kv
	prev, found, err := b.Src.Head(kv.Key)
	switch {
	case err != nil:
		return err
	case e.Type == kvpb.Event_DELETE && found:
		return b.removeAs(kv.Key, &prev, e.Expired, e.Purged && !e.Expired)
	case backuppages.MarksAbsentKey(e):
		return b.m.features.store.Delete(kv.Key, e.Purged)
	case e.Type == kvpb.Event_PUT:
		if err := ensureLease(b, kv.Lease); err != nil {
			return backuppages.KeyError(kv, err)
		}
		resp, err := b.putOwned(&kvpb.PutRequest{Key: kv.Key, Value: kv.Value, Lease: kv.Lease, TtlMillis: kv.TtlMillis}, nil, ownership{kv.BucketOwned, kv.OwnTtlMillis})
		if err != nil {
			return err
		}
		if resp.Kv.Version == kv.Version && resp.Kv.CreateRevision == kv.CreateRevision {
			return nil
		}
	}
	return backuppages.MismatchError(kv)
}
