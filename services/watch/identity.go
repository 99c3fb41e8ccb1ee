package watch

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/feed"
)

// nodes is a replica's connection to the nodes of one store. A reply from another store ends the
// replica, whose successor starts without its window, position and permissions.
type nodes struct {
	*nats.Conn
	fail func(error)
	uid  atomic.Pointer[[]string] // as a header's value; nil while the nodes send none
}

var errNoUID = errors.New("the node does not know the cluster's UID yet")

// RequestMsgWithContext implements feed.Conn.
func (n *nodes) RequestMsgWithContext(ctx context.Context, m *nats.Msg) (*nats.Msg, error) {
	return n.checked(n.Conn.RequestMsgWithContext(ctx, m))
}

// checked passes on a reply if it belongs to the store.
func (n *nodes) checked(reply *nats.Msg, err error) (*nats.Msg, error) {
	if err != nil {
		return nil, err
	}
	if err := n.check(reply.Header.Get(api.HeaderClusterUID)); err != nil {
		return nil, api.Errorf(api.KindUnavailable, "%v", err)
	}
	return reply, nil
}

// check returns an error unless a message with this UID belongs to the store.
func (n *nodes) check(uid string) error {
	for uid != "" {
		switch known := n.uid.Load(); {
		case known != nil && (*known)[0] == uid:
			return nil
		case known == nil || (*known)[0] == api.NoClusterUID:
			n.uid.CompareAndSwap(known, &[]string{uid})
		case uid == api.NoClusterUID:
			return errNoUID
		default:
			n.fail(feed.ErrReplaced)
			return feed.ErrReplaced
		}
	}
	return nil
}

// stamp adds the store's UID to the headers of a message for clients.
func (n *nodes) stamp(h map[string][]string) {
	if uid := n.uid.Load(); uid != nil {
		h[api.HeaderClusterUID] = *uid
	}
}
