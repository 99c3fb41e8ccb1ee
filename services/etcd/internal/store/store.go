// Package store is the gateway's connection to the nodes. It makes the headers of responses, and ensures
// that no response is older than an earlier one (fresh.go). It forgets its revisions when the cluster is
// set up anew or restored (identity.go).
package store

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

// Store is the gateway's connection to Kvorum. Its status is asked for before
// anything else: headers need to know the members, and no write may fail for that.
type Store struct {
	Client *client.Client
	Timing timing.Scale
	Keyed  bool   // the gateway has a key for the nodes
	OnHub  bool   // all clients act as the user of the hub's link
	Node   string // the name of the node in whose process the gateway runs; "" if it has its own
	// ExtraBytes is how far --max-request-bytes is above its default.
	ExtraBytes int
	// Guarded: users count, as somebody was told last. It only tells whether to ask.
	Guarded  atomic.Bool
	id       identity
	cluster  atomic.Pointer[cluster]
	learning atomic.Bool                     // the members are being asked for
	urls     sync.Map                        // of nodes that speak etcd's API themselves, []string by name
	answerer atomic.Pointer[client.Answerer] // the last one
	// The newest revision and the newest compaction that a client was told of:
	// its watches begin after them.
	revision, compacted atomic.Int64
	compactedByClient   atomic.Int64 // the newest compaction that was requested through this gateway
}

// cluster is what headers need to know, which changes with the members only. The first
// ones after a node has joined may lack its id.
type cluster struct {
	id      uint64
	members map[string]uint64 // ids by name
}

// ReceiveBytesMax bounds a request by default, etcd's bound: what it may write and as
// much again as it takes around that.
const ReceiveBytesMax = api.MaxRequestBytes + 512<<10

// RequestBytes bounds a write.
func (s *Store) RequestBytes() int { return api.MaxRequestBytes + s.ExtraBytes }

// ReceiveBytes bounds any request.
func (s *Store) ReceiveBytes() int { return ReceiveBytesMax + s.ExtraBytes }

// physicalCompactionTimeout replaces the request timeout, which in etcd does not limit the wait for the disk.
const physicalCompactionTimeout = 5 * time.Minute

// Exchange sends a message of the contract. It takes no longer than etcd would,
// whatever deadline the client has.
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

// Bounded has a call of the client end after the request timeout at the latest. The client sees to
// that for calls without a deadline, and needs no timer for it where the first attempt succeeds.
func (s *Store) Bounded(ctx context.Context) context.Context {
	if d, ok := ctx.Deadline(); ok && time.Until(d) > s.Timing.Request() {
		return noDeadline{ctx}
	}
	return ctx
}

// noDeadline ends with its context, and does not tell when.
type noDeadline struct{ context.Context }

func (noDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }

// Call sends a message of the contract and gives the header of the response to
// it. The error is one for the client.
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

// Send is call for a request that has its key in the subject and an answer
// without a body.
func (s *Store) Send(ctx context.Context, m *nats.Msg) (*pb.ResponseHeader, error) {
	_, from, err := s.Client.Send(s.Bounded(ctx), m)
	if err != nil {
		return nil, convert.Error(ctx, s.Refused(err))
	}
	s.Observe(from.ClusterUID, from.Revision)
	return s.Header(from, from.Revision), nil
}

// Header is the header of a response that a node gave.
func (s *Store) Header(from client.Answerer, revision int64) *pb.ResponseHeader {
	s.raiseFor(from.ClusterUID, &s.revision, revision)
	if last := s.answerer.Load(); last.Node != from.Node || last.Term != from.Term {
		s.answerer.Store(&client.Answerer{Node: from.Node, Term: from.Term})
	}
	c := s.cluster.Load()
	id, known := c.members[from.Node]
	if !known && s.learning.CompareAndSwap(false, true) { // it has joined since
		go func() {
			_, _ = s.Status(context.Background(), "") // the next header tries again
			s.learning.Store(false)
		}()
	}
	return &pb.ResponseHeader{ClusterId: c.id, MemberId: id, Revision: revision, RaftTerm: from.Term}
}

// HeaderAt is the header of a response that no node gave just now: the last
// answer's, with another revision.
func (s *Store) HeaderAt(revision int64) *pb.ResponseHeader {
	return s.Header(*s.answerer.Load(), revision)
}

// Status asks a node for its status. If none is named, it asks the one that the gateway runs in or
// is connected to, and behind a hub all of them, because a request for any node can go to one that hangs.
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

// askStatus asks a node, or any if none is named, and learns who the members are. It asks for
// the gateway itself, whoever calls.
func (s *Store) askStatus(ctx context.Context, node string) (*kvpb.StatusResponse, error) {
	subject := api.SubjectStatus
	if node != "" {
		subject += "." + node
	}
	resp := new(kvpb.StatusResponse)
	if _, err := s.Exchange(client.Acting(ctx, ""), subject, &kvpb.StatusRequest{}, resp); err != nil {
		return nil, convert.Error(ctx, err)
	}
	s.Observe(resp.ClusterUid, resp.Revision) // older nodes have it only here
	s.raiseFor(resp.ClusterUid, &s.revision, resp.Revision)
	s.learn(resp.ClusterId, resp.Members)
	s.urls.Store(resp.Node, resp.EtcdUrls)
	s.answerer.CompareAndSwap(nil, &client.Answerer{Node: resp.Node, Term: resp.Term})
	return resp, nil
}

// learn notes who the members are. Those that were some keep their ids: the last answer
// may be theirs.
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
