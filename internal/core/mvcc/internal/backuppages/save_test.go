package backuppages

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

func TestBackupQuery(t *testing.T) {
	for _, ask := range []*kvpb.BackupRequest{
		{Revision: -1}, {Next: []byte("x")}, {Next: []byte{0x52, 1, 0}}, {Revision: 5, Next: []byte{0x52, 9, 0, 0, 0, 0, 0, 0, 0, 0, 2}},
	} {
		if _, err := NewBackupQuery(ask, 1); api.KindOf(err) != api.KindBadRequest {
			t.Errorf("%v: %v", ask, err)
		}
	}
}

// A cursor comes from a client, and selects a feature by its number.
func FuzzNext(f *testing.F) {
	f.Add([]byte{0x52, 9, 0, 0, 0, 0, 0, 0, 0, 1, partFeatures})
	f.Add([]byte{0x52, 9, 0, 0, 0, 0, 0, 0, 0, 1, partFeatures + 1})
	f.Add([]byte{0x52, 10, 0, 0, 0, 0, 0, 0, 0, 1, partLeases, 0})
	f.Fuzz(func(t *testing.T, next []byte) {
		q, err := NewBackupQuery(&kvpb.BackupRequest{Next: next}, 1)
		if err == nil && len(next) > 0 && (q.part > partFeatures || q.part < partKeys && len(q.from) != 8) {
			t.Errorf("part %d with the cursor %x", q.part, q.from)
		}
	})
}

func TestKeysAreProtobuf(t *testing.T) {
	want := &kvpb.BackupPage{Kvs: []*kvpb.KeyValue{{Key: []byte("empty")}, {
		Key: []byte("k"), Value: []byte("v"), CreateRevision: 1, ModRevision: 2, Version: 3, Lease: -4, TtlMillis: 5,
		TimeNanos: 6, Author: "a", Note: "n", BucketOwned: true, OwnTtlMillis: -1,
	}}}
	w, got := pageWriter{}, &kvpb.BackupPage{}
	for _, kv := range want.Kvs {
		w.key(kv)
	}
	if err := proto.Unmarshal(w.buf, got); err != nil || !proto.Equal(got, want) {
		t.Errorf("%v, %v", got, err)
	}
	for i, m := 0, want.Kvs[1].ProtoReflect(); i < m.Descriptor().Fields().Len(); i++ {
		if field := m.Descriptor().Fields().Get(i); !m.Has(field) && field.Name() != "folder" { // which is no key
			t.Errorf("the test does not set %s", field.Name())
		}
	}
}
