package etcddb

import (
	"encoding/binary"
	"errors"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/kvorum/kvorum/internal/protocol/deleterun"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

const (
	// batchBytes is the approximate size of a bbolt transaction.
	batchBytes = 8 << 20
	// putBytes is the least that a put counts toward batchBytes. bbolt splits pages only in a commit, so in a transaction with many
	// small records, each put would search and grow a long list.
	putBytes = batchBytes / 2048
	// mappedBytes is the initial size of bbolt's memory map. Whenever bbolt enlarges the map, it copies the open transaction.
	mappedBytes = 16 << 20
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

	bucket     *bbolt.Bucket // the bucket "key" in tx; nil until it is used
	values     []byte        // the values in that bucket, which bbolt needs until tx ends
	key, value []byte        // buffers for one change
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
		if err := w.change(kv, subRevision(p, i), false); err != nil {
			return err
		}
	}
	event := func(e *kvpb.Event) error { return w.change(e.Kv, e.Sub, e.Type == kvpb.Event_DELETE) }
	if err := deleterun.Each(slices.Concat(p.LastChange.GetDeletes(), p.Events), event); err != nil {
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

// subRevision returns the sub-revision of a page's key.
func subRevision(p *kvpb.BackupPage, i int) int64 {
	if i >= len(p.Subs) { // older backups have none
		return 0
	}
	return p.Subs[i]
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

// wrote counts a put of n bytes. After batchBytes, it commits the transaction and begins another.
func (w *writer) wrote(n int) (err error) {
	w.bytes += max(n, putBytes)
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
	w.tx, w.bucket, w.values = nil, nil, w.values[:0]
	return tx.Commit()
}

// change adds a change to the sorter, keyed by its position.
func (w *writer) change(kv *kvpb.KeyValue, sub int64, deleted bool) error {
	w.key = append(appendRevisionKey(w.key[:0], kv.GetModRevision(), sub), kv.GetKey()...)
	w.value = appendChange(w.value[:0], kv, deleted)
	return w.keys.add(w.key, w.value)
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
		revision, c := int64(binary.BigEndian.Uint64(k)), parseChange(v)
		if c.bucketOwned && w.removals.selects(k[revisionBytes:], revision) {
			return nil
		}
		sub++
		if revision != last {
			last, sub = revision, 0
		}
		return w.put(revision, sub, c)
	})
	if err != nil || last >= w.revision {
		return err
	}
	// `etcdutl snapshot restore --bump-revision` counts from the newest change in the database. So give the newest revision a
	// change: the deletion of the empty key, which no client can write.
	return w.put(w.revision, 0, change{deleted: true})
}

// ownLease creates a lease for a key that has its own time to live, which etcd lacks.
func (w *writer) ownLease(ttlMillis int64) (int64, error) {
	for w.own++; w.tx.Bucket(bucketLease).Get(binary.BigEndian.AppendUint64(nil, uint64(w.own))) != nil; w.own++ {
	}
	return w.own, w.lease(w.own, ttlMillis)
}

func (w *writer) put(revision, sub int64, c change) (err error) {
	var lease int64
	if c.ttlMillis != 0 {
		if lease, err = w.ownLease(c.ttlMillis); err != nil { // may begin another transaction
			return err
		}
	}
	w.key = appendRevisionKey(w.key[:0], revision, sub)
	if c.deleted {
		w.key = append(w.key, tombstone)
	}
	if w.bucket == nil {
		w.bucket = w.tx.Bucket(bucketKey)
		w.bucket.FillPercent = fill
	}
	start := len(w.values)
	w.values = c.appendRecord(w.values, lease)
	if err := w.bucket.Put(w.key, w.values[start:]); err != nil {
		return err
	}
	return w.wrote(len(w.key) + len(w.values) - start)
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
