package mvcc

import (
	"github.com/kvorum/kvorum/internal/keys/keyspace"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/buckets"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/libs/core/mvcc/internal/retained"
)

// featureStore lets features change the current batch. It implements the Store of each.
type featureStore struct {
	b *batch // nil between batches
}

func (s *featureStore) Command() feature.Command {
	b := s.b
	return feature.Command{
		TS: b.src.ts, Time: b.revMeta.time, Revision: b.meta.revision, Compacted: b.meta.compacted,
		Changes: len(b.changes), Roster: b.roster, Replayed: b.replaying,
	}
}

func (s *featureStore) Digest(effect []byte) {
	d := &s.b.m.digest
	if len(d.buf)+len(effect) > digestBufBytes {
		d.flush()
	}
	d.buf = append(d.buf, effect...)
}

func (s *featureStore) Journal(c *command.Command) { s.b.replay = c }

func (s *featureStore) SweepDue() bool {
	return s.b.m.features.retention.Rules().Due(s.b.revMeta.time, false)
}

func (s *featureStore) PutRow(stateKey, tail []byte, words ...uint64) {
	s.b.muts = append(s.b.muts, s.b.row(stateKey, tail, words...))
}

func (s *featureStore) DeleteRow(stateKey []byte) {
	s.b.muts = append(s.b.muts, deletion(stateKey, s.b.src.ts))
}

func (s *featureStore) Read() feature.State { return &featureState{src: &s.b.src, m: s.b.m} }

func (s *featureStore) ChangedKey(sub int) []byte { return s.b.changes[sub].key }

func (s *featureStore) Change(sub int) *retained.Version {
	v := s.b.changes[sub]
	change := versionOf(v.key, v.rec)
	s.b.src.change = v
	if v.deleted {
		change.Mod, change.Sub, change.Create = s.b.meta.revision+1, int64(s.b.firstSub+sub), v.ended
		change.Deleted, change.Expired, change.Purged = true, v.expired, v.purged
	}
	return change
}

func (s *featureStore) RestOfRange() keyspace.Range {
	last := s.ChangedKey(len(s.b.changes) - 1)
	for _, t := range s.b.newTombstones {
		if keys := keyspace.Of(t.key, t.end); keys.Contains(last) {
			return keyspace.Range{Lower: last, Upper: keys.Upper}
		}
	}
	return keyspace.Range{Lower: last, Upper: last}
}

func (s *featureStore) ModRevision(key []byte) (int64, error) {
	rec, _, err := s.b.src.head(key)
	return rec.mod, err
}

func (s *featureStore) Put(r *kvpb.PutRequest) error {
	_, err := s.b.putOwned(r, nil, true)
	return err
}

func (s *featureStore) Delete(key []byte, purged bool) error {
	prev, exists, err := s.b.src.head(key)
	if err != nil {
		return err
	}
	if exists {
		return s.b.removeAs(key, &prev, false, purged)
	}
	v := s.b.delete(key, noRecord, false)
	v.adds, v.purged = 0, purged
	return nil
}

// removeAs is remove, and can mark the event as a purge.
func (b *batch) removeAs(key []byte, prev *record, expired, purged bool) error {
	err := b.remove(key, prev, expired)
	if err == nil {
		b.changes[len(b.changes)-1].purged = purged
	}
	return err
}

func (s *featureStore) Scan(key, end []byte, fn func([]byte, buckets.Key) (bool, error)) error {
	k := &scannedKey{b: s.b}
	return s.b.src.scan(key, end, false, func(i *item) (bool, error) {
		k.item = i
		return fn(i.key, k)
	})
}

func (s *featureStore) SetTTLs(changes []buckets.TTL) error {
	if len(changes) == 0 {
		return nil
	}
	b := s.b
	started := map[string]int64{} // the rows of these timers are not in the view yet
	for _, t := range b.timers {
		started[string(t.Key)] = t.Since
	}
	for _, c := range changes {
		prev, _, err := b.src.get(c.Key)
		if err != nil {
			return err
		}
		v, rec := b.versions.one(), prev
		if rec.value, err = b.src.value(c.Key, &prev); err != nil {
			return err
		}
		since, known := started[string(c.Key)]
		if prev.ttl == 0 {
			since = b.m.elapsed
		} else if !known {
			if since, err = readTTLSince(b.src.view, c.Key); err != nil {
				return err
			}
		}
		rec.ttl, v.key, v.ts, v.rec = c.Millis, c.Key, b.src.ts, &rec
		keepTTLSince(b, c.Key, &prev, &rec, since)
		b.writeRecord(v, prev.chunks())
		b.src.over.put(v)
		b.m.digest.loaded(v)
	}
	return nil
}

// scannedKey implements buckets.Key.
type scannedKey struct {
	b    *batch
	item *item
}

func (k *scannedKey) Record() (buckets.Record, error) {
	rec, err := k.item.record()
	if err != nil {
		return buckets.Record{}, err
	}
	return buckets.Record{Create: rec.create, Mod: rec.mod, Lease: rec.lease, TTLMillis: rec.ttl, ValueBytes: int(rec.size), Owned: rec.owned}, nil
}

func (k *scannedKey) Purge() error {
	rec, err := k.item.record()
	if err != nil {
		return err
	}
	return k.b.removeAs(k.b.arena.clone(k.item.key), rec, false, true)
}
