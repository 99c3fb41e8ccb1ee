package budget

import (
	"context"
	"math"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/kvorum/kvorum/internal/protocol/protoparts"
	"github.com/kvorum/kvorum/internal/testkit/must"
)

// The encoding of a long range refers to its large values, so their pages stay charged until it is sent.
func TestSharedValuesStayCharged(t *testing.T) {
	const keys, largeValueBytes = protoparts.LongList, 4000
	b := New(math.MaxInt64, patience)
	resp := must.In(t).Get(b.Serve(t.Context(), nil, func(ctx context.Context, _ any) (any, error) {
		kvs := slices.Repeat([]*mvccpb.KeyValue{{Value: make([]byte, largeValueBytes)}}, keys)
		return &pb.RangeResponse{Kvs: kvs}, claimOf(ctx).Take(keys*largeValueBytes, keys, false)
	}))
	if charged := b.used.Load(); charged < keys*largeValueBytes {
		t.Errorf("%d bytes are charged, want at least %d", charged, keys*largeValueBytes)
	}
	send(resp)
	must.Equal(t, b.used.Load(), 0)
}
