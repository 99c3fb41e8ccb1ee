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
	"github.com/kvorum/kvorum/services/etcd/internal/upstream"
)

// rangeBytesMax bounds the keys and values in one response to Range. Such a response holds the whole range, without pagination.
const rangeBytesMax = 512 << 20

// read serves a range request. Like the other functions in this file, it returns the store's errors, which the caller must
// convert with convert.Error.
func (s *Server) read(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	keyOrder := r.SortTarget == pb.RangeRequest_KEY
	// The store can continue a range on another page only in key order. So it is asked to sort by another target only if the
	// request has a limit. If that result does not fit into one page, the gateway reads the range in key order and sorts it.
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

// readAll reads all pages of a range into one response. If their revision is compacted during the read, it starts over once,
// unless r asks for a specific revision.
func (s *Server) readAll(ctx context.Context, r *kvpb.RangeRequest) (*pb.RangeResponse, error) {
	resp, err := s.gather(ctx, r)
	if api.KindOf(err) == api.KindCompacted && r.Revision == 0 {
		return s.gather(ctx, r)
	}
	return resp, err
}

// gather reads all pages of a range, within the gateway's memory budget for responses (see package budget).
func (s *Server) gather(ctx context.Context, r *kvpb.RangeRequest) (*pb.RangeResponse, error) {
	return budget.Gather(ctx, func(c *budget.Claim) (*pb.RangeResponse, error) { return ReadPages(s.Store, r, 0).all(ctx, c) })
}

// Pages reads a range page by page, all as of the revision of the first one.
type Pages struct {
	store *upstream.Store
	next  *kvpb.RangeRequest
	left  int64 // how many keys the limit still allows

	// The following fields are set once the first page has been read.
	Header *pb.ResponseHeader // has the store's revision at the time of the first page
	uid    string             // the cluster UID
	count  int64              // the number of keys in the whole range
	more   bool               // the range has more keys than have been read
	bytes  int                // the encoded size of the latest page
}

// ReadPages returns a reader for a range. If first is positive, the first page has at most that many keys.
func ReadPages(st *upstream.Store, r *kvpb.RangeRequest, first int64) *Pages {
	p := &Pages{store: st, next: r, left: cmp.Or(r.Limit, math.MaxInt64)}
	if first > 0 {
		r.Limit = min(first, p.left)
	}
	return p
}

// Over reports whether nothing is left to read. A range that the store has sorted by a target other than the key has only one
// page.
func (p *Pages) Over() bool {
	return p.Header != nil && (!p.more || p.left == 0 || p.next.SortTarget != kvpb.RangeRequest_KEY)
}

// Read returns the next page. The caller must convert an error with convert.Error.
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

// turn prepares the request for the page that follows the key last. The request is serializable and names the revision of the
// first page, so any node that has applied that revision can answer without a quorum.
func (p *Pages) turn(last []byte) {
	r := proto.CloneOf(p.next) // the caller may reuse the first request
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

// all reads the remaining pages into one response, and charges their memory to c.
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
