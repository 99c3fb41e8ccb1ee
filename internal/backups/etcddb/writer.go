package etcddb

import (
	"encoding/binary"
	"errors"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// batchBytes is the approximate size of a bbolt transaction.
	batchBytes = 8 << 20
	// fill is how full bbolt makes the pages of etcd's bbolt bucket "key". It is high because etcd only appends to that bucket.
	fill = 0.9
	// etcd has no time to live per key, so a key that has one gets a new lease. The ids of those leases count up from ownLeases.
	ownLeases int64 = 0x6b76_6f72_756d_0000 // "kvorum"
)

// writer fills a database.
type writer struct {
	db       *bbolt.DB
	tx       *bbolt.Tx
	bytes    int     // the bytes written in the transaction tx
	keys     *sorter // sorts the changes by revision
	users    users
	revision int64 // the newest revision
	base     int64 // the revision of the first page
	own      int64 // the id of the last lease that was created for a key's own time to live
	removals removals
}

func (w *writer) begin(db *bbolt.DB, dir string) (err error) {
	w.db, w.keys, w.own = db, newSorter(dir), ownLeases
	w.removals = removals{}
	w.users.begin(1)
	if w.tx, err = db.Begin(true); err != nil {
		return err
	}
	for _, b := range append([][]byte{bucketKey, bucketLease, bucketMeta, bucketAuth, bucketUsers, bucketRoles}, bucketsElse...) {
		if _, err := w.tx.CreateBucket(b); err != nil {
			return err
		}
	}
	return nil
}

// Add adds the next page of the backup.
func (w *writer) Add(p *kvpb.BackupPage) error {
	if w.base == 0 {
		w.base = p.Revision
	}
	w.revision = max(w.revision, p.Revision)
	if err := w.users.add(p.Auth); err != nil {
		return err
	}
	for _, rule := range p.Rules {
		w.removals.add(rule, w.base)
	}
	for _, l := range p.Leases {
		if err := w.lease(l.Id, l.TtlMillis); err != nil {
			return err
		}
	}
	for i, kv := range p.Kvs {
		var sub int64 // older backups have no sub-revisions
		if i < len(p.Subs) {
			sub = p.Subs[i]
		}
		if err := w.change(&kvpb.Event{Kv: kv, Sub: sub}); err != nil {
			return err
		}
	}
	if err := deleterun.Each(slices.Concat(p.LastChange.GetDeletes(), p.Events), w.change); err != nil {
		return err
	}
	for _, e := range append(slices.Clip(p.Entries), p.Entry) {
		if err := w.removals.follow(e); err != nil {
			return err
		}
		if l := e.GetLease(); l != nil {
			if err := w.lease(l.Id, l.TtlMillis); err != nil {
				return err
			}
		}
	}
	return nil
}

// end completes and closes the database, and returns its size without preallocated space.
func (w *writer) end() (size int64, err error) {
	if w.revision == 0 {
		return 0, errors.New("the backup is empty")
	}
	if err := w.changes(); err != nil {
		return 0, err
	}
	if err := errors.Join(w.users.write(w.tx), w.meta()); err != nil {
		return 0, err
	}
	if err := w.commit(); err != nil {
		return 0, err
	}
	err = w.db.View(func(tx *bbolt.Tx) error {
		size = tx.Size()
		return nil
	})
	return size, errors.Join(err, w.db.Close())
}

// stop closes the database and the sorter, and discards an open transaction.
func (w *writer) stop() {
	if w.db == nil {
		return
	}
	w.keys.close()
	if w.tx != nil {
		_ = w.tx.Rollback() // fails only if the transaction has already ended
	}
	_ = w.db.Close()
}

// wrote counts n written bytes. After batchBytes, it commits the transaction and begins another.
func (w *writer) wrote(n int) (err error) {
	w.bytes += n
	if w.bytes < batchBytes {
		return nil
	}
	if err := w.commit(); err != nil {
		return err
	}
	w.bytes = 0
	w.tx, err = w.db.Begin(true)
	return err
}

func (w *writer) commit() error {
	tx := w.tx
	w.tx = nil
	return tx.Commit()
}

// change adds a change to the sorter, keyed by its position.
func (w *writer) change(e *kvpb.Event) error {
	v, err := proto.Marshal(e)
	if err != nil {
		return err
	}
	return w.keys.add(append(revisionKey(e.Kv.GetModRevision(), e.Sub), e.Kv.GetKey()...), v)
}

// lease writes a lease, or deletes it if ttlMillis is 0.
func (w *writer) lease(id, ttlMillis int64) error {
	seconds := (ttlMillis + 999) / 1000
	k, v := binary.BigEndian.AppendUint64(nil, uint64(id)), appendLease(nil, id, seconds)
	if ttlMillis == 0 {
		return w.tx.Bucket(bucketLease).Delete(k)
	}
	if err := w.tx.Bucket(bucketLease).Put(k, v); err != nil {
		return err
	}
	return w.wrote(len(k) + len(v))
}

// changes writes the sorted changes to the database.
func (w *writer) changes() error {
	var last, sub int64
	err := w.keys.each(func(k, v []byte) error {
		var e kvpb.Event
		if err := proto.Unmarshal(v, &e); err != nil {
			return err
		}
		if w.removals.selects(e.Kv) {
			return nil
		}
		sub++
		if revision := int64(binary.BigEndian.Uint64(k)); revision != last {
			last, sub = revision, 0
		}
		kv := &mvccpb.KeyValue{Key: e.Kv.Key}
		if e.Type == kvpb.Event_PUT {
			lease, err := w.leaseOf(e.Kv)
			if err != nil {
				return err
			}
			kv = &mvccpb.KeyValue{
				Key: e.Kv.Key, Value: e.Kv.Value, Lease: lease,
				CreateRevision: e.Kv.CreateRevision, ModRevision: e.Kv.ModRevision, Version: e.Kv.Version,
			}
		}
		return w.put(last, sub, e.Type == kvpb.Event_DELETE, kv)
	})
	if err != nil || last >= w.revision {
		return err
	}
	// `etcdutl snapshot restore --bump-revision` counts from the newest change in the database. So give the newest revision a
	// change: the deletion of the empty key, which no client can write.
	return w.put(w.revision, 0, true, &mvccpb.KeyValue{})
}

// leaseOf returns the lease of a key. etcd has no time to live per key, so a key that has one gets a new lease of its own.
func (w *writer) leaseOf(kv *kvpb.KeyValue) (int64, error) {
	if kv.TtlMillis == 0 {
		return kv.Lease, nil
	}
	for w.own++; w.tx.Bucket(bucketLease).Get(binary.BigEndian.AppendUint64(nil, uint64(w.own))) != nil; w.own++ {
	}
	return w.own, w.lease(w.own, kv.TtlMillis)
}

func (w *writer) put(revision, sub int64, deleted bool, kv *mvccpb.KeyValue) error {
	k := revisionKey(revision, sub)
	if deleted {
		k = append(k, tombstone)
	}
	v, err := proto.Marshal(kv)
	if err != nil {
		return err
	}
	b := w.tx.Bucket(bucketKey)
	b.FillPercent = fill
	if err := b.Put(k, v); err != nil {
		return err
	}
	return w.wrote(len(k) + len(v))
}

// meta writes the metadata: the compacted revision, before which the backup has no history, and the index, term and storage
// version.
func (w *writer) meta() error {
	b := w.tx.Bucket(bucketMeta)
	one := binary.BigEndian.AppendUint64(nil, 1)
	compacted := revisionKey(w.base, 0)
	if len(w.removals) > 0 { // unfinished deletions or purges of buckets left keys out, so earlier revisions are incomplete
		compacted = revisionKey(w.revision, 0)
	}
	return errors.Join(
		b.Put(metaCompactBegun, compacted), b.Put(metaCompactEnded, compacted),
		b.Put(metaIndex, one), b.Put(metaTerm, one), b.Put(metaVersion, []byte(Version)),
	)
}
