// Package upstream is the gateway's connection to the nodes. It makes the headers of responses, and ensures
// that no response is older than an earlier one (fresh.go). It forgets its revisions when the cluster is
// set up anew or restored (identity.go).
package upstream

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/internal/convert"
)

// Store is the gateway's connection to Kvorum. Status must succeed once before any other method is used: response headers need
// the member ids, and a completed write must not fail for lack of them.
type Store struct {
	Client *client.Client
	Timing timing.Scale
	Keyed  bool   // the gateway has a key for the nodes
	OnHub  bool   // the gateway connects through an external NATS server, and all clients act as its link's user
	Node   string // the name of the node in whose process the gateway runs; "" if it has its own
	// ExtraBytes is how far --max-request-bytes is above its default.
	ExtraBytes int
	// Guarded says that the latest replies showed authentication to be enabled. It is only a hint, by which the gateway decides
	// whether to ask the nodes for authorization.
	Guarded  atomic.Bool
	id       identity
	cluster  atomic.Pointer[cluster]
	learning atomic.Bool                     // a request for the member list is in progress
	urls     sync.Map                        // by node name, the []string of client URLs of the gateway inside that node
	answerer atomic.Pointer[client.Answerer] // the node that sent the latest reply
	// These are the newest revision and the newest compacted revision that were returned to any client. New watches start after
	// them.
	revision, compacted atomic.Int64
	compactedByClient   atomic.Int64 // the newest compaction that was requested through this gateway
}

// cluster holds the ids for response headers, which change only with the membership. The first headers after a node has joined
// may lack its member id.
type cluster struct {
	id      uint64
	members map[string]uint64 // ids by name
}

// ReceiveBytesMax is the default limit on the size of a request. As in etcd, it is the limit for a write plus 512 KiB for gRPC's
// overhead.
const ReceiveBytesMax = api.MaxRequestBytes + 512<<10

// RequestBytes bounds a write.
func (s *Store) RequestBytes() int { return api.MaxRequestBytes + s.ExtraBytes }

// ReceiveBytes bounds any request.
func (s *Store) ReceiveBytes() int { return ReceiveBytesMax + s.ExtraBytes }

// physicalCompactionTimeout replaces the request timeout, which in etcd does not limit the wait for the disk.
const physicalCompactionTimeout = 5 * time.Minute

// Exchange sends a protobuf request to the nodes and decodes the reply. As in etcd, it ends after the request timeout, even if
// the client's deadline is later.
func (s *Store) Exchange(ctx context.Context, subject string, req, resp proto.Message) (client.Answerer, error) {
	limited := s.Bounded(ctx)
	if compact, _ := req.(*kvpb.CompactRequest); compact.GetPhysical() {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, physicalCompactionTimeout)
		defer cancel()
	}
	from, err := s.Client.Exchange(limited, subject, req, resp)
	s.Observe(from.ClusterUID, from.Revision)
	s.raiseFor(from.ClusterUID, &s.revision, from.Revision)
	if subject == api.SubjectRange || subject == api.SubjectLeaseKeepAlive {
		err = ReadError(err)
	}
	return from, s.Refused(err)
}

// Bounded returns a context in which a request ends after the request timeout at the latest. It does that by hiding a later
// deadline of ctx, because client.Client applies the request timeout to calls without a deadline. Unlike context.WithTimeout,
// this needs no timer if the first attempt succeeds.
func (s *Store) Bounded(ctx context.Context) context.Context {
	if d, ok := ctx.Deadline(); ok && time.Until(d) > s.Timing.Request() {
		return noDeadline{ctx}
	}
	return ctx
}

// noDeadline is a context that ends with its parent, but reports no deadline.
type noDeadline struct{ context.Context }

func (noDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }

// Call is like Exchange, but returns the header for etcd's response, and converts an error for the etcd client.
func (s *Store) Call(ctx context.Context, subject string, req, resp proto.Message) (*pb.ResponseHeader, error) {
	from, err := s.Exchange(ctx, subject, req, resp)
	if err != nil {
		return nil, convert.Error(ctx, err)
	}
	if r, ok := resp.(*kvpb.CompactResponse); ok {
		s.raiseFor(from.ClusterUID, &s.compactedByClient, r.Compacted)
		s.raiseFor(from.ClusterUID, &s.compacted, r.Compacted)
	}
	return s.Header(from, from.Revision), nil
}

// Send is like Call, for a request that has its key in the subject and whose reply has no body.
func (s *Store) Send(ctx context.Context, m *nats.Msg) (*pb.ResponseHeader, error) {
	_, from, err := s.Client.Send(s.Bounded(ctx), m)
	if err != nil {
		return nil, convert.Error(ctx, s.Refused(err))
	}
	s.Observe(from.ClusterUID, from.Revision)
	return s.Header(from, from.Revision), nil
}

// Header returns etcd's response header for a reply from a node.
func (s *Store) Header(from client.Answerer, revision int64) *pb.ResponseHeader {
	s.raiseFor(from.ClusterUID, &s.revision, revision)
	if last := s.answerer.Load(); last.Node != from.Node || last.Term != from.Term {
		s.answerer.Store(&client.Answerer{Node: from.Node, Term: from.Term})
	}
	c := s.cluster.Load()
	id, known := c.members[from.Node]
	if !known && s.learning.CompareAndSwap(false, true) { // the node has joined since the members were last read
		go func() {
			_, _ = s.Status(context.Background(), "") // the next header tries again
			s.learning.Store(false)
		}()
	}
	return &pb.ResponseHeader{ClusterId: c.id, MemberId: id, Revision: revision, RaftTerm: from.Term}
}

// HeaderAt returns the header for a response that is not based on a new reply. It has the given revision, and the member and term
// of the latest reply.
func (s *Store) HeaderAt(revision int64) *pb.ResponseHeader {
	return s.Header(*s.answerer.Load(), revision)
}

// Status asks a node for its status. If node is "", it asks the node that the gateway runs in or is connected to. If the gateway
// is connected to an external NATS server instead, Status asks all members and takes the first reply, because a request to an
// arbitrary node could reach a node that hangs.
func (s *Store) Status(ctx context.Context, node string) (*kvpb.StatusResponse, error) {
	if node = cmp.Or(node, s.Node); node != "" {
		return s.askStatus(ctx, node)
	}
	var known []string
	switch c, near := s.cluster.Load(), s.Client.Conn().ConnectedServerName(); {
	case c == nil || near == "":
	case c.members[near] != 0:
		known = []string{near}
	default:
		known = slices.Collect(maps.Keys(c.members))
	}
	askAny := func(ctx context.Context) (*kvpb.StatusResponse, error) { return s.askStatus(ctx, "") }
	askKnown := func(ctx context.Context) (*kvpb.StatusResponse, error) {
		if n := s.firstStatus(ctx, known); n != nil {
			return n, nil
		}
		return askAny(ctx)
	}
	return hedge(ctx, s.Timing.Survey()/3, askKnown, askAny)
}

// firstStatus asks nodes at the same time. It returns nil if none answers.
func (s *Store) firstStatus(ctx context.Context, nodes []string) *kvpb.StatusResponse {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan *kvpb.StatusResponse, len(nodes))
	for _, node := range nodes {
		go func() {
			n, _ := s.askStatus(ctx, node) // nil on failure
			answers <- n
		}()
	}
	for range nodes {
		if n := <-answers; n != nil {
			return n
		}
	}
	return nil
}

// askStatus asks a node for its status, or any node if node is "", and records the members. It uses the gateway's own identity,
// not the caller's.
func (s *Store) askStatus(ctx context.Context, node string) (*kvpb.StatusResponse, error) {
	subject := api.SubjectStatus
	if node != "" {
		subject += "." + node
	}
	resp := new(kvpb.StatusResponse)
	if _, err := s.Exchange(client.Acting(ctx, ""), subject, &kvpb.StatusRequest{}, resp); err != nil {
		return nil, convert.Error(ctx, err)
	}
	s.Observe(resp.ClusterUid, resp.Revision)
	s.raiseFor(resp.ClusterUid, &s.revision, resp.Revision)
	s.learn(resp.ClusterId, resp.Members)
	s.urls.Store(resp.Node, resp.EtcdUrls)
	s.answerer.CompareAndSwap(nil, &client.Answerer{Node: resp.Node, Term: resp.Term})
	return resp, nil
}

// learn records the ids of the members. It keeps the ids of former members, because the latest reply may have come from one of
// them.
func (s *Store) learn(id uint64, members []*kvpb.Member) {
	c := &cluster{id: id, members: make(map[string]uint64, len(members))}
	if last := s.cluster.Load(); last != nil {
		maps.Copy(c.members, last.members)
	}
	for _, m := range members {
		c.members[m.Name] = m.Id
	}
	s.cluster.Store(c)
}

// LearnMembers notes a member list that a node has returned.
func (s *Store) LearnMembers(members []*kvpb.Member) { s.learn(s.cluster.Load().id, members) }

// URLs returns the addresses at which a node speaks etcd's API itself, as of its last status.
func (s *Store) URLs(node string) []string {
	stored, _ := s.urls.Load(node)
	urls, _ := stored.([]string)
	return urls
}

// IssuersDigest identifies the issuers of workload tokens that the nearest node accepts.
func (s *Store) IssuersDigest(ctx context.Context) (string, error) {
	n, err := s.Status(ctx, "")
	return n.GetIssuersDigest(), err
}
