package follow

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/protocol/delivery"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/feed"
)

// Nodes is a replica's connection to the nodes of one store. A reply from another store ends the
// replica, whose successor starts without its window, position and permissions.
type Nodes struct {
	*nats.Conn
	Fail   func(error)
	uid    atomic.Pointer[[]string] // as a header's value; nil while the nodes send none
	purged atomic.Int64
}

var errNoUID = errors.New("the node does not know the cluster's UID yet")

// RequestMsgWithContext implements feed.Conn.
func (n *Nodes) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	return n.Checked(n.Conn.RequestMsgWithContext(ctx, m))
}

// With returns a connection whose requests have a header with the value "true".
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

// Checked passes on a reply if it belongs to the store.
func (n *Nodes) Checked(reply *nats.Msg, err error) (*nats.Msg, error) {
	if err != nil {
		return nil, err
	}
	if err := n.Check(reply.Header.Get(api.HeaderClusterUID)); err != nil {
		return nil, api.Errorf(api.KindUnavailable, "%v", err)
	}
	if text := reply.Header.Get(delivery.HeaderPurged); text != "" {
		purged, _ := strconv.ParseInt(text, 10, 64) // nodes send only numbers
		for known := n.Purged(); purged > known; known = n.Purged() {
			n.purged.CompareAndSwap(known, purged)
		}
	}
	return reply, nil
}

// Purged returns the highest delivery.HeaderPurged of all replies.
func (n *Nodes) Purged() int64 { return n.purged.Load() }

// Check returns an error unless a message with this UID belongs to the store.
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

// MayBe reports whether the store has a UID, or has not told its own yet.
func (n *Nodes) MayBe(uid string) bool {
	known := n.uid.Load()
	return known == nil || (*known)[0] == api.NoClusterUID || (*known)[0] == uid
}
