package mvcc

import (
	"cmp"
	"math/big"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// add completes kv, the state of a key after an addition. old is nil if the key does not exist.
func (m *model) add(r *kvpb.PutRequest, old, kv *kvpb.KeyValue) (err *api.Error) {
	kv.Value, err = modelSum(r, old)
	in := m.bucket(string(api.BucketOf(r.Key)))
	switch {
	case !capability.AdditionsKeepDeadlines.In(m.roster):
	case old.GetTtlMillis() != 0 && !r.IgnoreLease && r.Lease|r.OwnTtlMillis == 0:
		kv.TtlMillis, kv.OwnTtlMillis, m.timerOf[kv] = old.TtlMillis, old.OwnTtlMillis, m.generation(old)
	case old.GetLease() != 0 && r.Lease|r.OwnTtlMillis == 0:
		kv.Lease, kv.TtlMillis, kv.OwnTtlMillis = old.Lease, 0, old.OwnTtlMillis
	case in != nil && (old == nil || r.TtlMillis != 0):
		kv.BucketOwned, kv.OwnTtlMillis = old == nil || old.BucketOwned, cmp.Or(r.OwnTtlMillis, r.TtlMillis)
		ofBucket := in.bucket.Settings.TtlMillis
		if ofBucket != 0 && r.Lease == 0 && r.OwnTtlMillis >= 0 && (r.TtlMillis == 0 || r.TtlMillis > ofBucket) {
			kv.TtlMillis = ofBucket
		}
	}
	return err
}

// generation returns the revision at which a key's time to live began.
func (m *model) generation(kv *kvpb.KeyValue) int64 {
	return cmp.Or(m.timerOf[kv], kv.GetModRevision())
}

// modelSum is the value after an addition to a key, which is nil if it does not exist.
func modelSum(r *kvpb.PutRequest, old *kvpb.KeyValue) ([]byte, *api.Error) {
	sum := new(big.Int)
	if old != nil {
		if _, ok := sum.SetString(string(old.Value), 10); !ok || !sum.IsInt64() {
			return nil, &api.Error{Kind: api.KindBadRequest}
		}
	}
	amount := big.NewInt(*r.Add)
	if !sum.Add(sum, amount).IsInt64() {
		return nil, &api.Error{Kind: api.KindBadRequest}
	}
	if r.Bound != nil && sum.Cmp(big.NewInt(*r.Bound))*amount.Sign() > 0 {
		return nil, &api.Error{Kind: api.KindCompareFailed, ModRevision: old.GetModRevision()}
	}
	return []byte(sum.String()), nil
}
