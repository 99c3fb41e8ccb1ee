package server

import (
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// timeLeft serves the three forms of kv.lease.info: about a key, several leases, or one lease.
func timeLeft(r *request) {
	switch ask := r.Parsed.Ask.(*kvpb.LeaseInfoRequest); {
	case len(ask.Key) > 0:
		// The lease timers belong to the consensus goroutine, which must not read the disk. So the key's lease is looked up
		// first, on another goroutine. An error is ignored here, because keyLeft looks the key up again and reports any error.
		go func() {
			kv, _ := keyWithoutValue(r.server.Raft.State(), ask.Key)
			onLeader(func(r leading) { keyLeft(r, ask.Key, kv.GetLease()) })(r)
		}()
	case len(ask.Ids) > 0:
		onLeader(leasesLeft)(r)
	default:
		onLeader(leaseInfo)(r)
	}
}

func keyWithoutValue(p *mvcc.Published, key []byte) (*kvpb.KeyValue, error) {
	found, err := p.Range(&kvpb.RangeRequest{Key: key, KeysOnly: true})
	if err != nil {
		return nil, err
	}
	if len(found.Kvs) == 0 {
		return nil, &api.Error{Kind: api.KindNotFound, Message: "the key does not exist", Revision: p.Revision}
	}
	return found.Kvs[0], nil
}

// keyLeft answers with the time until a key expires, by its lease or by its own TTL. lease is the id of the lease that the key
// had when the caller looked it up, shortly before.
func keyLeft(r leading, key []byte, lease int64) {
	ownLeft, generation := r.member.Leases.KeyLeft(string(key))
	leaseTTL, leaseLeft, timed := r.member.Leases.Left(lease)
	r.member.ReadInTerm(confirmed(r, func(p *mvcc.Published) (proto.Message, error) {
		if err := p.CheckRemovals(r.Parsed.Ask); err != nil {
			return nil, err
		}
		kv, err := keyWithoutValue(p, key)
		if err != nil {
			return nil, err
		}
		// A key that was put after its timer was read still has its full TTL.
		resp := &kvpb.LeaseInfoResponse{Revision: p.Revision, Id: kv.Lease, TtlMillis: kv.TtlMillis, LeftMillis: kv.TtlMillis}
		switch {
		case kv.Lease != 0 && (kv.Lease != lease || !timed):
			return nil, api.Errorf(api.KindUnavailable, "the key got another lease during the request: try again")
		case kv.Lease != 0:
			resp.TtlMillis, resp.LeftMillis = leaseTTL, leaseLeft
		case kv.TtlMillis != 0:
			var current uint64
			if current, err = p.KeyGeneration(key); current == uint64(generation) {
				resp.LeftMillis = ownLeft
			}
		}
		return resp, err
	}))
}

func leasesLeft(r leading) {
	var leases []*kvpb.LeaseState
	for _, id := range r.member.Leases.ByExpiry(r.Parsed.Ask.(*kvpb.LeaseInfoRequest).Ids) {
		ttl, left, _ := r.member.Leases.Left(id)
		leases = append(leases, &kvpb.LeaseState{Id: id, TtlMillis: ttl, LeftMillis: left})
	}
	r.member.ReadInTerm(confirmed(r, func(p *mvcc.Published) (proto.Message, error) {
		return &kvpb.LeaseInfoResponse{Revision: p.Revision, Leases: leases}, nil
	}))
}
