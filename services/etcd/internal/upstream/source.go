package upstream

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/services/etcd/hub"
)

// source adapts a Store to hub.Source.
type source struct {
	*Store
	log *slog.Logger
	// following is the connection for the watch hub's own long polls. It names the hub to the nodes, so that they keep the events
	// that the hub still needs across a compaction.
	following *following
}

var (
	_ hub.Hider   = source{}
	_ hub.Resumer = source{}
)

// following is a connection that records delivery.HeaderHidden.
type following struct {
	feed.Conn
	hidden delivery.Highest
}

// RequestMsgWithContext implements feed.Conn.
func (f *following) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	reply, err := f.Conn.RequestMsgWithContext(ctx, m)
	if err == nil {
		f.hidden.Observe(reply.Header.Get(delivery.HeaderHidden))
	}
	return reply, err
}

// Hidden implements hub.Hider. A value that is too high, as after the store was replaced, only makes watches read from the nodes.
func (s source) Hidden() int64 { return s.following.hidden.Load() }

// NewHub returns the hub of the gateway's watches, which is reset when the store is replaced. Call it once.
func (s *Store) NewHub(log *slog.Logger) *hub.Hub {
	watches := hub.New(source{Store: s, log: log, following: &following{Conn: feed.Named(s.Client, "gateway "+rand.Text())}}, log)
	s.id.log = log
	s.id.watches.Store(watches)
	return watches
}

// Revision returns the current revision of some node, and the auth revision, which is 0 while authentication is disabled.
func (s source) Revision(ctx context.Context) (revision int64, users uint64, err error) {
	n := new(kvpb.StatusResponse)
	if err := s.Client.Call(ctx, api.SubjectStatus, &kvpb.StatusRequest{}, n); err != nil {
		return 0, 0, err
	}
	s.Observe(n.ClusterUid, n.Revision)
	auth := new(kvpb.AuthStatusResponse)
	err = s.Client.Call(ctx, api.SubjectAuthStatus, &kvpb.AuthStatusRequest{}, auth)
	if auth.Enabled {
		users = auth.AuthRevision
	}
	return n.Revision, users, err
}

func (s source) Follow(ctx context.Context, after api.Position, handle func(*kvpb.FeedResponse) error) error {
	f := feed.NewFollower(s.following, feed.Public, after, s.log)
	generation := s.id.generation()
	f.PrevKV, f.ClusterUID = true, s.id.known()
	err := f.Follow(ctx, func(p *kvpb.FeedResponse) error {
		s.Observe(p.ClusterUid, p.Revision)
		if p.Revision < p.Through.GetRevision() { // Observe can miss this: the watch hub may be ahead of every revision returned to clients
			s.suspect()
		}
		s.answerer.Store(&client.Answerer{Node: p.Node, Term: p.Term})
		return handle(p)
	})
	if e := (*api.Error)(nil); errors.Is(err, feed.ErrReplaced) && errors.As(err, &e) {
		s.replaced(generation, e.Revision)
	}
	return err
}

// Page reads a page of events with the gateway's own identity, not the client's. The watch hub checks that each client may read
// the events that it is sent.
func (s source) Page(ctx context.Context, r *kvpb.FeedRequest) (*kvpb.FeedResponse, error) {
	resp := new(kvpb.FeedResponse)
	if err := s.Client.Call(client.Acting(ctx, ""), api.SubjectFeed, r, resp); err != nil {
		return nil, err
	}
	return s.identified(resp)
}

// CompactedByClient implements hub.Resumer.
func (s source) CompactedByClient() int64 { return s.compactedByClient.Load() }

// FollowPage implements hub.Passer. It asks the leader first, because the leader is the first node to reach the gateway's
// position.
func (s source) FollowPage(ctx context.Context, r *kvpb.FeedRequest) (resp *kvpb.FeedResponse, err error) {
	for _, subject := range []string{feed.Public.First, feed.Public.Second} {
		limited, cancel := context.WithTimeout(ctx, s.Timing.Request())
		resp, err = feed.Ask(limited, s.following, subject, r)
		cancel()
		switch kind := api.KindOf(err); {
		case err == nil:
			return s.identified(resp)
		case kind != "" && !kind.Retryable():
			return nil, err
		}
	}
	return nil, api.Errorf(api.KindUnavailable, "no node has returned a page of events: %v", err)
}

// identified checks the cluster UID of a page. It refuses a page without a UID if the gateway knows its store's UID.
func (s source) identified(resp *kvpb.FeedResponse) (*kvpb.FeedResponse, error) {
	s.Observe(resp.ClusterUid, resp.Revision)
	if resp.ClusterUid == "" && s.id.known() != "" {
		return nil, api.Errorf(api.KindUnavailable, "node %s does not know the cluster's UID", resp.Node)
	}
	return resp, nil
}
