package etcdadmin

import (
	"bufio"
	"bytes"
	"hash/crc32"
	"io"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/testkit/must"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/testkit"
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// Everything there is to know of a key is in the hash, and nothing can stand for
// something else.
func TestHashKey(t *testing.T) {
	seen := map[uint32]*mvccpb.KeyValue{}
	for _, kv := range []*mvccpb.KeyValue{
		{}, {CreateRevision: 1}, {ModRevision: 1}, {Version: 1}, {Lease: 1}, {Key: []byte("a")}, {Value: []byte("a")},
		{Key: []byte("a"), Value: []byte("bc")}, {Key: []byte("ab"), Value: []byte("c")},
	} {
		h := crc32.NewIEEE()
		w := bufio.NewWriter(h)
		hashKey(w, kv)
		must.OK(t, w.Flush())
		if other := seen[h.Sum32()]; other != nil {
			t.Errorf("%v and %v have the same hash", other, kv)
		}
		seen[h.Sum32()] = kv
	}
}

func TestHashKeyDoesNotAllocate(t *testing.T) {
	w, kv := bufio.NewWriterSize(io.Discard, hashBuffer), &mvccpb.KeyValue{Key: []byte("key"), Value: []byte("value")}
	must.Equal(t, testing.AllocsPerRun(100, func() { hashKey(w, kv) }), 0)
}

// It does not matter in how many pages the keys come.
func TestHashPages(t *testing.T) {
	keys := []*kvpb.KeyValue{{Key: []byte("a")}, {Key: []byte("b")}, {Key: []byte("c")}}
	var whole uint32
	for _, size := range []int{3, 2, 1} {
		st := &upstream.Store{Client: testkit.Connect(t, testkit.Answers{api.SubjectRange: func(m *nats.Msg) *nats.Msg {
			req := new(kvpb.RangeRequest)
			if err := proto.Unmarshal(m.Data, req); err != nil {
				t.Error(err)
			}
			i, _ := slices.BinarySearchFunc(keys, req.Key, func(kv *kvpb.KeyValue, key []byte) int { return bytes.Compare(kv.Key, key) })
			end := min(i+size, len(keys))
			return testkit.Answer(t, &kvpb.RangeResponse{Revision: 9, Kvs: keys[i:end], More: end < len(keys), Count: 3})
		}})}
		must.OK(t, must.Err(st.Status(t.Context(), "")))
		sum, _, err := (&MaintenanceServer{store: st}).hash(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		if size == 3 {
			whole = sum
		} else if sum != whole {
			t.Errorf("pages of %d keys have another hash", size)
		}
	}
}
