package kv

import (
	"cmp"
	"context"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/etcd/internal/budget"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
	"github.com/kvorum/kvorum/services/etcd/internal/store"
)

// rangeBytesMax bounds the keys and values of one answer to Range, which etcd
// gives whole.
const rangeBytesMax = 512 << 20

// read answers a range. The error is not one for the client yet, as with all
// that follows.
func (s *Server) read(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	keyOrder := r.SortTarget == pb.RangeRequest_KEY
	// What the store has sorted by anything else comes in one page or not at all.
	// So it sorts where only the first keys are wanted, and they fit.
	if keyOrder || (r.Limit > 0 && !convert.CutsFirst(r)) {
		resp, err := s.readAll(ctx, convert.RangeRequest(r))
		cut := err == nil && resp.More && int64(len(resp.Kvs)) < r.Limit
		if keyOrder || (!cut && api.KindOf(err) != api.KindTooLarge) {
			return convert.Finish(r, resp, false), err
		}
	}
	resp, err := s.readAll(ctx, convert.ByKeys(r))
	return convert.Finish(r, resp, true), err
}

// readAll gives the pages of a range in one answer. It begins anew, once, if a
// compaction takes the revision of which the pages are, unless r names it.
func (s *Server) readAll(ctx context.Context, r *kvpb.RangeRequest) (*pb.RangeResponse, error) {
	resp, err := s.gather(ctx, r)
	if api.KindOf(err) == api.KindCompacted && r.Revision == 0 {
		return s.gather(ctx, r)
	}
	return resp, err
}

// gather reads a range within the budget.
func (s *Server) gather(ctx context.Context, r *kvpb.RangeRequest) (*pb.RangeResponse, error) {
	return budget.Gather(ctx, func(c *budget.Claim) (*pb.RangeResponse, error) { return ReadPages(s.Store, r, 0).all(ctx, c) })
}

// Pages reads a range page by page, all as of the revision of the first one.
type Pages struct {
	store *store.Store
	next  *kvpb.RangeRequest
	left  int64 // how many keys the limit still allows

	// From the first page on:
	Header *pb.ResponseHeader // with the store's revision as it was then
	uid    string             // of the store
	count  int64              // of the whole range
	more   bool               // keys follow those that were read
	bytes  int                // of the latest page
}

// ReadPages begins a range. The first page has so many keys at most, 0 for no
// bound of its own.
func ReadPages(st *store.Store, r *kvpb.RangeRequest, first int64) *Pages {
	p := &Pages{store: st, next: r, left: cmp.Or(r.Limit, math.MaxInt64)}
	if first > 0 {
		r.Limit = min(first, p.left)
	}
	return p
}

// Over tells that nothing is left to read. What the store sorted by anything
// but keys has no second page.
func (p *Pages) Over() bool {
	return p.Header != nil && (!p.more || p.left == 0 || p.next.SortTarget != kvpb.RangeRequest_KEY)
}

// Read gives the next page. The error is not one for the client yet.
func (p *Pages) Read(ctx context.Context) ([]*mvccpb.KeyValue, error) {
	reply, from, err := p.store.AskPage(p.store.Bounded(ctx), p.next)
	if err != nil {
		return nil, err
	}
	p.store.Observe(from.ClusterUID, from.Revision)
	if p.uid = cmp.Or(p.uid, from.ClusterUID); from.ClusterUID != "" && from.ClusterUID != p.uid {
		return nil, api.Errorf(api.KindCompacted, "the store was set up anew or restored during the read")
	}
	page, err := convert.DecodePage(reply.Data)
	if err != nil {
		return nil, err
	}
	if p.Header == nil {
		p.Header, p.count = p.store.Header(from, from.Revision), page.Count
	}
	p.bytes = len(reply.Data)
	p.more = page.More && len(page.KVs) > 0
	p.left -= int64(len(page.KVs))
	if !p.Over() {
		p.turn(page.KVs[len(page.KVs)-1].Key)
	}
	return page.KVs, nil
}

// turn asks for what follows a key. Any node that has the revision can answer,
// without a quorum.
func (p *Pages) turn(last []byte) {
	r := proto.CloneOf(p.next) // the first one may be needed again
	p.next = r
	r.Revision = cmp.Or(r.Revision, p.Header.Revision)
	r.Serializable, r.MinRevision = true, r.Revision
	r.Limit = p.left
	if p.left == math.MaxInt64 {
		r.Limit = 0
	}
	if r.SortOrder == kvpb.RangeRequest_DESCEND {
		r.RangeEnd = last
	} else {
		r.Key = append(last[:len(last):len(last)], 0)
	}
}

// all reads to the end.
func (p *Pages) all(ctx context.Context, c *budget.Claim) (*pb.RangeResponse, error) {
	resp := &pb.RangeResponse{}
	for size := 0; !p.Over(); {
		kvs, err := p.Read(ctx)
		if err != nil {
			return nil, err
		}
		for _, kv := range kvs {
			size += len(kv.Key) + len(kv.Value)
		}
		if size > rangeBytesMax {
			return nil, api.Errorf(api.KindTooLarge, "the range is larger than %d bytes: set a limit, or use RangeStream", rangeBytesMax)
		}
		if err := c.Take(p.bytes, len(kvs), resp.Kvs == nil && p.Over()); err != nil {
			return nil, err
		}
		if resp.Kvs == nil {
			resp.Kvs = kvs
		} else {
			resp.Kvs = append(resp.Kvs, kvs...)
		}
	}
	resp.Header, resp.Count, resp.More = p.Header, p.count, p.more
	return resp, nil
}
