package convert

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// CutsFirst reports whether etcd applies a range's limit before it sorts. etcd then reads the first limit+1 keys in key order and
// sorts only those. It does so if the request has a sort target but no sort order. With a sort order or revision filters, etcd
// sorts the whole range and then applies the limit, as the store does.
func CutsFirst(r *pb.RangeRequest) bool {
	return r.SortTarget != pb.RangeRequest_KEY && r.SortOrder == pb.RangeRequest_NONE && r.Limit > 0 && !filters(r)
}

// ByKeys returns a request that reads the keys for r in key order. Finish then sorts them and applies the limit.
func ByKeys(r *pb.RangeRequest) *kvpb.RangeRequest {
	ask := RangeRequest(r)
	ask.SortTarget, ask.SortOrder, ask.Limit = kvpb.RangeRequest_KEY, kvpb.RangeRequest_NONE, 0
	ask.KeysOnly = r.KeysOnly && r.SortTarget != pb.RangeRequest_VALUE
	if CutsFirst(r) && r.Limit < math.MaxInt64 {
		ask.Limit = r.Limit + 1
	}
	return ask
}

// Finish completes the response to r, which may be nil. If sorts is true, the response was read with ByKeys, and Finish sorts it
// and applies the limit. It also removes the values if r asks only for keys.
func Finish(r *pb.RangeRequest, resp *pb.RangeResponse, sorts bool) *pb.RangeResponse {
	if resp == nil {
		return nil
	}
	if sorts {
		slices.SortStableFunc(resp.Kvs, func(a, b *mvccpb.KeyValue) int {
			if r.SortOrder == pb.RangeRequest_DESCEND {
				a, b = b, a
			}
			return compareBy(r.SortTarget, a, b)
		})
		if resp.More = r.Limit > 0 && int64(len(resp.Kvs)) > r.Limit; resp.More {
			resp.Kvs = resp.Kvs[:r.Limit]
		}
	}
	if r.KeysOnly {
		for _, kv := range resp.Kvs {
			kv.Value = nil // the lease stays, as before etcd 3.7: programs use it to distinguish locks from data
		}
	}
	return resp
}

func compareBy(target pb.RangeRequest_SortTarget, a, b *mvccpb.KeyValue) int {
	switch target {
	case pb.RangeRequest_VERSION:
		return cmp.Compare(a.Version, b.Version)
	case pb.RangeRequest_CREATE:
		return cmp.Compare(a.CreateRevision, b.CreateRevision)
	case pb.RangeRequest_MOD:
		return cmp.Compare(a.ModRevision, b.ModRevision)
	case pb.RangeRequest_VALUE:
		return bytes.Compare(a.Value, b.Value)
	default:
		return bytes.Compare(a.Key, b.Key)
	}
}
