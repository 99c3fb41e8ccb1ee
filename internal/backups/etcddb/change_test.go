package etcddb

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestRecordsAreEncodedAsByEtcd(t *testing.T) {
	kv := &kvpb.KeyValue{Key: []byte("k"), Value: []byte("v"), CreateRevision: 2, ModRevision: 300, Version: 4, Lease: -5}
	check := func(deleted bool, ownLease int64, want *mvccpb.KeyValue) {
		t.Helper()
		c := parseChange(appendChange(nil, kv, deleted))
		must.Equal(t, c.deleted, deleted)
		must.Equal(t, c.bucketOwned, kv.BucketOwned)
		must.Equal(t, c.ttlMillis != 0, ownLease != 0)
		must.DeepEqual(t, c.appendRecord(nil, ownLease), must.In(t).Get(proto.Marshal(want)))
	}
	check(false, 0, &mvccpb.KeyValue{Key: kv.Key, Value: kv.Value, CreateRevision: 2, ModRevision: 300, Version: 4, Lease: -5})
	kv.TtlMillis, kv.BucketOwned = 9000, true
	check(false, 6, &mvccpb.KeyValue{Key: kv.Key, Value: kv.Value, CreateRevision: 2, ModRevision: 300, Version: 4, Lease: 6})
	check(true, 0, &mvccpb.KeyValue{Key: kv.Key})
}

// manyKeys returns a page whose keys need several bbolt transactions, and are not in the order of their revisions.
func manyKeys(keys int64) *kvpb.BackupPage {
	p := &kvpb.BackupPage{Revision: keys + 1}
	for i := range keys {
		p.Kvs = append(p.Kvs, &kvpb.KeyValue{
			Key: fmt.Appendf(nil, "k%06d", i), Value: fmt.Appendf(nil, "%032d", i), CreateRevision: 2, ModRevision: keys + 1 - i, Version: 1,
		})
	}
	return p
}

func TestExportAllocatesLittleForEachKey(t *testing.T) {
	const keys = 20_000
	p := manyKeys(keys)
	n := testing.AllocsPerRun(1, func() { must.In(t).Get(write(filepath.Join(t.TempDir(), "db"), p)) })
	if n > 7*keys {
		t.Errorf("%v allocations for %d keys", n, keys)
	}
}

func TestExportInSeveralTransactions(t *testing.T) {
	p := manyKeys(3 * batchBytes / putBytes)
	for i, kv := range p.Kvs {
		kv.TtlMillis = int64(i%2) * 5000 // so that a transaction also ends between a key's lease and its record
	}
	got := exported(t, p)
	must.Equal(t, len(got.Kvs), len(p.Kvs))
	must.Equal(t, len(got.Leases), len(p.Kvs)/2)
	for i, kv := range got.Kvs {
		must.Equal(t, bytes.Equal(kv.Value, p.Kvs[i].Value), true)
		must.Equal(t, kv.Lease != 0, p.Kvs[i].TtlMillis != 0)
	}
}
