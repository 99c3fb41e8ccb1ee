package upstream

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// Clients treat a gateway as an etcd member, which never answers from an older state than it has shown to any client. But the
// node that serves a serializable read may lag. So the gateway's request either names the revision that the node must wait for,
// or is made linearizable. Without a quorum, such a read fails rather than return stale data.

// CatchUpPatience is how long a serializable read waits for its node to reach the newest revision that this gateway has seen.
// After that, the read is also sent as a linearizable read, and the first reply is used.
const CatchUpPatience = 500 * time.Millisecond

// Seen returns the newest revision and compaction that were returned to a client.
func (s *Store) Seen() (revision, compacted int64) {
	return s.revision.Load(), s.compacted.Load()
}

func raise(a *atomic.Int64, to int64) {
	for now := a.Load(); now < to && !a.CompareAndSwap(now, to); now = a.Load() {
	}
}

// Refused processes an error from the nodes before it is returned to a client. If the error names a compacted revision, Refused
// records that revision, so that no later response contradicts it. If the nodes refuse the gateway because the gateway has no
// key, Refused returns an error that says so, instead of blaming the client's token.
func (s *Store) Refused(err error) error {
	if e, ok := errors.AsType[*api.Error](err); ok {
		raise(&s.compacted, e.Compacted)
		if e.Kind == api.KindUnauthenticated {
			s.Guarded.Store(true)
			if !s.Keyed {
				return Unauthenticated(s.OnHub)
			}
		}
	}
	return err
}

// ReadError converts the error of a read or a lease renewal. etcd reports these as timeouts when there is no leader.
func ReadError(err error) error {
	if api.KindOf(err) == api.KindNoLeader {
		return api.Errorf(api.KindTimeout, "%v", err)
	}
	return err
}

var errKeyless = api.Errorf(api.KindUnavailable, "authentication is enabled, and this gateway is not authenticated: start it with --secret-file")

// AskPage requests a page of a range. The reply to a serializable request is never older than a revision that the gateway has
// already returned.
func (s *Store) AskPage(ctx context.Context, r *kvpb.RangeRequest) (*nats.Msg, client.Answerer, error) {
	revision, compacted := s.Seen()
	if !r.Serializable || r.MinRevision != 0 { // the request for a later page already names its minimum revision
		reply, from, err := s.Client.Ask(ctx, api.SubjectRange, r)
		return reply, from, ReadError(s.Refused(err))
	}
	if isGone(r, compacted) { // ask a node first: it must authorize the caller, and the store may have been replaced
		count := &kvpb.RangeRequest{Key: r.Key, RangeEnd: r.RangeEnd, CountOnly: true, Serializable: true}
		_, from, err := s.Client.Ask(ctx, api.SubjectRange, count)
		if err != nil {
			return nil, client.Answerer{}, s.Refused(err)
		}
		s.Observe(from.ClusterUID, from.Revision)
		revision, compacted = s.Seen()
	}
	if isGone(r, compacted) {
		return nil, client.Answerer{}, api.Errorf(api.KindCompacted, "revision %d is compacted: %d is the oldest", r.Revision, compacted)
	}
	type page struct {
		reply *nats.Msg
		from  client.Answerer
	}
	ask := func(serializable bool, minRevision int64) func(context.Context) (page, error) {
		return func(ctx context.Context) (page, error) {
			fresh := proto.CloneOf(r)
			fresh.Serializable, fresh.MinRevision = serializable, minRevision
			reply, from, err := s.Client.Ask(ctx, api.SubjectRange, fresh)
			return page{reply, from}, err
		}
	}
	p, err := hedge(ctx, CatchUpPatience, ask(true, revision), ask(false, 0))
	return p.reply, p.from, ReadError(s.Refused(err))
}

func isGone(r *kvpb.RangeRequest, compacted int64) bool {
	return r.Revision > 0 && r.Revision < compacted
}

// ExchangeTxn sends a transaction. A serializable read-only transaction cannot name a minimum revision, so if its reply is stale,
// it is sent again as a linearizable transaction.
func (s *Store) ExchangeTxn(ctx context.Context, r *pb.TxnRequest, resp *kvpb.TxnResponse) (client.Answerer, error) {
	req := convert.TxnRequest(r)
	revision, compacted := s.Seen()
	gone := false
	if convert.ReadOnly(r) {
		eachRange(req, func(r *kvpb.RangeRequest) { gone = gone || isGone(r, compacted) })
	}
	if !gone {
		from, err := s.Exchange(ctx, api.SubjectTxn, req, resp)
		old := (err == nil && from.Revision < revision) || api.KindOf(err) == api.KindFutureRevision
		if !old || !convert.ReadOnly(r) {
			return from, err
		}
	}
	eachRange(req, func(r *kvpb.RangeRequest) { r.Serializable = false })
	return s.Exchange(ctx, api.SubjectTxn, req, resp)
}

// eachRange calls f for all ranges of a transaction, of either branch.
func eachRange(t *kvpb.TxnRequest, f func(*kvpb.RangeRequest)) {
	for _, op := range slices.Concat(t.Success, t.Failure) {
		if r := op.GetRange(); r != nil {
			f(r)
		} else if nested := op.GetTxn(); nested != nil {
			eachRange(nested, f)
		}
	}
}

var errAnonymousLink = api.Errorf(api.KindUnavailable,
	"the NATS hub or the store requires authentication: check --creds or the credentials in --nats, and that the hub's link logs in as a user")

// Unauthenticated returns the error that explains why the store does not accept a gateway without a key. onHub says that the
// gateway connects through an external NATS server.
func Unauthenticated(onHub bool) error {
	if onHub {
		return errAnonymousLink
	}
	return errKeyless
}
