package etcdadmin

import (
	"bufio"
	"context"
	"encoding/binary"
	"hash/crc32"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/kv"
)

// hashBuffer is how many bytes are hashed at once. A checksum of a few bytes costs far more for each byte.
const hashBuffer = 16 << 10

// hash returns a checksum of all keys at a revision, or at the current revision if that is 0. The header has the store's revision
// at the start of the read. The checksum is never 0: protobuf omits zero values, so the response for an empty store would seem to
// have no hash.
func (s *MaintenanceServer) hash(ctx context.Context, revision int64) (uint32, *pb.ResponseHeader, error) {
	h := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	w := bufio.NewWriterSize(h, hashBuffer)
	p := kv.ReadPages(s.store, &kvpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision}, 0)
	for !p.Over() {
		kvs, err := p.Read(ctx)
		if err != nil {
			return 0, nil, convert.Error(ctx, err)
		}
		for _, key := range kvs {
			hashKey(w, key)
		}
	}
	_ = w.Flush() // a hash never fails
	return max(h.Sum32(), 1), p.Header, nil
}

// hashKey writes a key, its value and its metadata to a buffered hash. The lengths are included so that the boundary between key
// and value is unambiguous.
func hashKey(w *bufio.Writer, kv *mvccpb.KeyValue) {
	b := w.AvailableBuffer()
	for _, n := range []int64{kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease, int64(len(kv.Key)), int64(len(kv.Value))} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	for _, part := range [...][]byte{b, kv.Key, kv.Value} {
		_, _ = w.Write(part) // a hash never fails
	}
}
