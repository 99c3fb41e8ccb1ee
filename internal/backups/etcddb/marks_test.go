package etcddb

import (
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Etcd has more in its file than keys: what says which revisions there were.
func TestRevisionsWithoutKeys(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.db")
	must.OK(t, must.Err(write(path, &kvpb.BackupPage{Revision: 5}, &kvpb.BackupPage{Revision: 6, Events: []*kvpb.Event{{Kv: &kvpb.KeyValue{Key: []byte("a"), CreateRevision: 6, ModRevision: 6, Version: 1}}}}, &kvpb.BackupPage{Revision: 9})))
	err := view(path, func(tx *bbolt.Tx) error {
		// Whoever asks for what is not in the backup must be told that it is compacted.
		if got := tx.Bucket(bucketMeta).Get(metaCompactEnded); string(got) != string(revisionKey(5, 0)) {
			t.Errorf("compacted at %x", got)
		}
		// etcdutl adds its --bump-revision to the last change.
		if k, _ := tx.Bucket(bucketKey).Cursor().Last(); string(k) != string(append(revisionKey(9, 0), tombstone)) {
			t.Errorf("the last change is %x", k)
		}
		return nil
	})
	must.OK(t, err)
}

// `etcdutl snapshot restore --bump-revision` leaves a key without a name, a compaction may have
// been the last that happened, and a key can outlive its lease.
func TestStrangeRecords(t *testing.T) {
	path, db := edit(t, func(tx *bbolt.Tx) error {
		w := writer{tx: tx}
		if err := w.put(6, 0, parseChange(appendChange(nil, &kvpb.KeyValue{Key: []byte("orphan"), CreateRevision: 6, ModRevision: 6, Version: 1, Lease: 77}, false))); err != nil {
			return err
		}
		if err := tx.Bucket(bucketKey).Put(revisionKey(20, 0), nil); err != nil {
			return err
		}
		return tx.Bucket(bucketMeta).Put(metaCompactBegun, revisionKey(30, 0))
	})
	must.OK(t, db.Close())
	got, err := read(t, path)
	if err != nil || got.Revision != 30 || len(got.Kvs) != 1 || string(got.Kvs[0].Key) != "orphan" || got.Kvs[0].Lease != 0 {
		t.Errorf("%v, %v", got, err)
	}
}
