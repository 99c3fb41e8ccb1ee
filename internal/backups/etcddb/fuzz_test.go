package etcddb

import (
	"testing"

	"go.etcd.io/bbolt"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Whatever a database has in its buckets, it is read or refused.
func FuzzRecord(f *testing.F) {
	f.Add(uint8(0), revisionKey(6, 0), []byte("\x0a\x01k\x10\x06\x18\x06\x20\x01"))
	f.Add(uint8(1), []byte("12345678"), appendLease(nil, 1, 2))
	f.Add(uint8(2), []byte("root"), []byte("\x0a\x04root"))
	f.Add(uint8(3), []byte("role"), []byte("\x0a\x04role\x12\x03\x12\x01k"))
	f.Add(uint8(4), metaCompactBegun, revisionKey(9, 0))
	f.Add(uint8(5), authRevision, []byte("1"))
	buckets := [][]byte{bucketKey, bucketLease, bucketUsers, bucketRoles, bucketMeta, bucketAuth}
	f.Fuzz(func(t *testing.T, bucket uint8, k, v []byte) {
		if len(k) == 0 || len(k) > bbolt.MaxKeySize {
			return
		}
		path, db := edit(t, func(tx *bbolt.Tx) error { return tx.Bucket(buckets[int(bucket)%len(buckets)]).Put(k, v) })
		must.OK(t, db.Close())
		err := Read(path, t.TempDir(), func(p *kvpb.BackupPage) error {
			if p.Revision < 1 {
				t.Errorf("revision %d", p.Revision)
			}
			return nil
		}, nil)
		_ = err // of the damage that was done
	})
}
