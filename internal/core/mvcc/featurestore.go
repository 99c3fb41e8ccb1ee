package mvcc

import (
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/buckets"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/feature"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/keyrange"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/pending"
	"github.com/kvorum/kvorum/internal/core/mvcc/internal/stored"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/keyspace"
)

// featureStore lets features change the current batch. It implements the Store interface of every feature.
type featureStore struct {
	b *batch // nil between batches
}

func (s *featureStore) Command() feature.Command {
	b := s.b
	return feature.Command{
		TS: b.Src.TS, Time: b.RevMeta.Time, Revision: b.meta.Revision, Compacted: b.meta.Compacted,
		Changes: len(b.Changes), Deferred: b.deferred.keys, Roster: b.roster, Replayed: b.replaying,
	}
}

func (s *featureStore) Digest(effect []byte) { s.b.m.digest.Effect(effect) }

func (s *featureStore) Journal(c *command.Command) { s.b.replay = c }

func (s *featureStore) SweepDue() bool {
	return s.b.m.features.retention.Rules().Due(s.b.RevMeta.Time, false)
}

func (s *featureStore) PutRow(stateKey, tail []byte, words ...uint64) {
	s.b.Muts = append(s.b.Muts, s.b.Row(stateKey, tail, words...))
}

func (s *featureStore) DeleteRow(stateKey []byte) {
	s.b.Muts = append(s.b.Muts, stored.Deletion(stateKey, s.b.Src.TS))
}

func (s *featureStore) Read() feature.State { return &featureState{src: &s.b.Src, m: s.b.m, b: s.b} }

func (s *featureStore) ChangedKey(sub int) []byte { return s.b.Changes[sub].Key }

func (s *featureStore) Change(sub int) feature.Record {
	v := s.b.Changes[sub]
	change := featureRecord(v.Key, v.Rec)
	s.b.observed = v
	if v.Deleted {
		change.Mod, change.Sub, change.Create = s.b.meta.Revision+1, int64(s.b.FirstSub+sub), v.Ended
		change.Deleted, change.Expired, change.Purged = true, v.Expired, v.Purged
	}
	return change
}

func (s *featureStore) RestOfRange() keyspace.Range {
	last := s.ChangedKey(len(s.b.Changes) - 1)
	for _, t := range s.b.newTombstones {
		if keys := keyspace.Of(t.Key, t.End); keys.Contains(last) {
			return keyspace.Range{Lower: last, Upper: keys.Upper}
		}
	}
	return keyspace.Range{Lower: last, Upper: last}
}

func (s *featureStore) ModRevision(key []byte) (int64, error) {
	rec, _, err := s.b.Src.Head(key)
	return rec.Mod, err
}

func (s *featureStore) Put(r *kvpb.PutRequest, ownTTLMillis int64) error {
	_, err := s.b.putOwned(r, nil, ownership{true, ownTTLMillis})
	return err
}

func (s *featureStore) Delete(key []byte, purged bool) error {
	prev, exists, err := s.b.Src.Head(key)
	if err != nil {
		return err
	}
	if exists {
		return s.b.removeAs(key, &prev, false, purged)
	}
	v := s.b.Delete(key, pending.NoRecord, false)
	v.Adds, v.Purged = 0, purged
	return nil
}

// removeAs is like remove, but can also mark the event as a purge.
func (b *batch) removeAs(key []byte, prev *stored.Record, expired, purged bool) error {
	err := b.remove(key, prev, expired)
	if err == nil {
		b.Changes[len(b.Changes)-1].Purged = purged
	}
	return err
}

func (s *featureStore) Scan(key, end []byte, fn func([]byte, buckets.Key) (bool, error)) error {
	k := &scannedKey{b: s.b}
	return s.b.Src.Scan(key, end, false, func(i *stored.Item) (bool, error) {
		k.item = i
		return fn(i.Key, k)
	})
}

func (s *featureStore) PurgeRange(key, end []byte) {
	s.b.deferred.purged = true
	s.b.deferRange(keyrange.Of(key, end), s.b.deferred.selected.len)
}

func (s *featureStore) SetTTLs(changes []buckets.TTL) error {
	if len(changes) == 0 {
		return nil
	}
	b := s.b
	startOf := b.ttlStarts()
	for _, c := range changes {
		prev, _, err := b.Src.Get(c.Key)
		if err != nil {
			return err
		}
		v, rec := b.Versions.One(), prev
		if rec.Value, err = b.Src.Value(c.Key, &prev); err != nil {
			return err
		}
		start := stored.TTLStart{Generation: uint64(prev.Mod), Since: b.m.elapsed}
		if prev.TTL != 0 {
			if start, err = startOf(c.Key); err != nil {
				return err
			}
		}
		rec.TTL, v.Key, v.TS, v.Rec = c.Millis, c.Key, b.Src.TS, &rec
		keepTTLSince(b, c.Key, &prev, &rec, start)
		b.WriteRecord(v, prev.Chunks())
		b.Src.Overlay.Put(v)
		b.m.digest.Loaded(v)
	}
	return nil
}

// scannedKey implements buckets.Key.
type scannedKey struct {
	b    *batch
	item *stored.Item
}

func (k *scannedKey) Record() (buckets.Record, error) {
	rec, err := k.item.Head()
	if err != nil {
		return buckets.Record{}, err
	}
	return buckets.Record{Create: rec.Create, Mod: rec.Mod, Lease: rec.Lease, TTLMillis: rec.TTL, OwnTTLMillis: rec.OwnTTL, ValueBytes: int(rec.Size), Owned: rec.Owned}, nil
}

func (k *scannedKey) Select() { k.b.deferred.selected.add(k.item) }

func (k *scannedKey) Purge() error {
	rec, err := k.item.Record()
	if err != nil {
		return err
	}
	return k.b.removeAs(k.b.Arena.Clone(k.item.Key), rec, false, true)
}
