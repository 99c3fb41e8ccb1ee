package follow

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/feed"
	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
)

// Nodes is the connection of a fan-out replica to the nodes of one store. A reply from another store stops the replica by calling
// Fail. A new replica then starts without the old one's events in memory, position and cached permissions.
type Nodes struct {
	*nats.Conn
	Fail           func(error)
	uid            atomic.Pointer[[]string] // the cluster UID as a header's value; nil while the nodes send none
	purged, hidden delivery.Highest
}

var errNoUID = errors.New("the node does not know the cluster's UID yet")

// RequestMsgWithContext implements feed.Conn.
func (n *Nodes) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	return n.Checked(n.Conn.RequestMsgWithContext(ctx, m))
}

// With returns a connection that sets the given header to "true" in each request.
func (n *Nodes) With(header string) feed.Conn { return withHeader{n, header} }

type withHeader struct {
	nodes  *Nodes
	header string
}

// RequestMsgWithContext implements feed.Conn.
func (c withHeader) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	m.Header.Set(c.header, "true")
	return c.nodes.RequestMsgWithContext(ctx, m)
}

// Checked returns a reply if it comes from this store, and an error otherwise. It also records the reply's headers about purges.
func (n *Nodes) Checked(reply *nats.Msg, err error) (*nats.Msg, error) {
	if err != nil {
		return nil, err
	}
	if err := n.Check(reply.Header.Get(api.HeaderClusterUID)); err != nil {
		return nil, api.Errorf(api.KindUnavailable, "%v", err)
	}
	n.purged.Observe(reply.Header.Get(delivery.HeaderPurged))
	n.hidden.Observe(reply.Header.Get(delivery.HeaderHidden))
	return reply, nil
}

// Purged returns the highest delivery.HeaderPurged of all replies.
func (n *Nodes) Purged() int64 { return n.purged.Load() }

// Hidden returns the highest delivery.HeaderHidden of all replies.
func (n *Nodes) Hidden() int64 { return n.hidden.Load() }

// Check returns an error unless a message with this cluster UID belongs to the store. It adopts the first UID that it sees. If it
// later sees a different UID, it stops the fan-out's replica by calling Fail.
func (n *Nodes) Check(uid string) error {
	for uid != "" {
		switch known := n.uid.Load(); {
		case known != nil && (*known)[0] == uid:
			return nil
		case known == nil || (*known)[0] == api.NoClusterUID:
			n.uid.CompareAndSwap(known, &[]string{uid})
		case uid == api.NoClusterUID:
			return errNoUID
		default:
			n.Fail(feed.ErrReplaced)
			return feed.ErrReplaced
		}
	}
	return nil
}

// Stamp adds the store's UID to the headers of a message for clients.
func (n *Nodes) Stamp(h map[string][]string) {
	if uid := n.uid.Load(); uid != nil {
		h[api.HeaderClusterUID] = *uid
	}
}

// MayBe reports whether uid may be the store's UID: either it is equal, or the store's UID is not known yet.
func (n *Nodes) MayBe(uid string) bool {
	known := n.uid.Load()
	return known == nil || (*known)[0] == api.NoClusterUID || (*known)[0] == uid
}
