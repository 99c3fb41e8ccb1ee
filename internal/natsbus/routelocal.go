package natsbus

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/nats-io/nuid"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/embedded"
	"github.com/kvorum/kvorum/internal/natsbus/internal/leafs"
	"github.com/kvorum/kvorum/internal/natsbus/internal/localroute"
	"github.com/kvorum/kvorum/internal/natsbus/internal/natsx"
	"github.com/kvorum/kvorum/internal/protocol/identity"
)

type (
	// LocalRoute is a NATS route connection from this process to its own embedded server. Unlike a client connection, a route can
	// deliver a message to an inbox under another subject, and can send and receive in the accounts of all principals. No
	// permissions apply to it: see ValidInbox.
	LocalRoute = localroute.Route
	// RouteMsg is a message that a client has published.
	RouteMsg = localroute.Msg
	// RouteHandler receives the messages and the changes of subscriptions that arrive on a LocalRoute. Its methods must not
	// block.
	RouteHandler = localroute.Handler
	// RouteRefuser is a RouteHandler that also answers requests that are not queued because their sender has used up its share of
	// the route's queue.
	RouteRefuser = localroute.Refuser
	// Outgoing is a message to an inbox in an account.
	Outgoing = localroute.Outgoing
)

// OpenRoute opens a LocalRoute, and subscribes it to the given subjects in the accounts of all present and future principals. A
// server has only one such route at a time. start is called with the route and returns its handler, before any message is
// delivered.
func (b *ClientBus) OpenRoute(ctx context.Context, subjects []string, start func(*LocalRoute) RouteHandler) (*LocalRoute, error) {
	return b.openRoute(ctx, subjects, start, b.logins.SetRoute)
}

func (b *ClientBus) openRoute(ctx context.Context, subjects []string, start func(*LocalRoute) RouteHandler, register func(*LocalRoute)) (*LocalRoute, error) {
	ctx, cancel := context.WithTimeout(ctx, embedded.StartWithin)
	defer cancel()
	conn, err := b.dialSelf(ctx)
	if err != nil {
		return nil, fmt.Errorf("open a route to the node's own server: %w", err)
	}
	id := "local-" + nuid.Next()
	r := localroute.Start(conn, localroute.Config{
		Greeting: b.routeGreeting(id), Subjects: subjects, DefaultAccount: accounts.KV, PrivateAccount: accounts.Feed, User: accounts.User,
		OnPlain:         b.onPlain,
		MessageBytesMax: 2 * leafs.InboundBytesMax, // a leaf node may send more than a client
	}, start)

	register(r)
	if err := r.Flush(ctx); err != nil {
		r.Close()
		return nil, fmt.Errorf("open a route to the node's own server: %w", err)
	}
	natsx.ThrottleProducers(b.server.NATS, id, localroute.UnreadBytes)
	natsx.DisableTimeouts(b.server.NATS, id) // both ends are in this process, so a delay only means that the process is busy
	return r, nil
}

func (b *ClientBus) routeGreeting(id string) []byte {
	// gossip_mode keeps the server from announcing this route to the other servers, which would try to dial it.
	return fmt.Appendf(nil, `CONNECT {"verbose":false,"user":%q,"pass":%q,"name":%[3]q,"cluster":%[4]q,"headers":true}`+"\r\n"+
		`INFO {"server_id":%[3]q,"server_name":%[3]q,"host":"127.0.0.1","headers":true,"proto":1,"gossip_mode":1,"export":{"deny":[%[5]q]}}`+"\r\n",
		embedded.RouteUser, embedded.RoutePassword("client", b.cfg.Secret), id, b.server.NATS.ClusterName(), identity.Identity{Kind: identity.Local}.Subject())
}

func (b *ClientBus) dialSelf(ctx context.Context) (net.Conn, error) {
	address := b.server.NATS.ClusterAddr()
	if address == nil {
		return nil, net.ErrClosed
	}
	dialer := net.Dialer{Control: localroute.LimitSocketBuffers} // dialing an unspecified address connects to this machine
	if b.cfg.RouteTLS == nil {
		return dialer.DialContext(ctx, "tcp", address.String())
	}
	return (&tls.Dialer{NetDialer: &dialer, Config: b.cfg.RouteTLS}).DialContext(ctx, "tcp", address.String())
}

// localRoutes returns the number of open LocalRoutes. The NATS server counts each of them as another server.
func (b *ClientBus) localRoutes() (n int) {
	for _, r := range []*LocalRoute{b.logins.Route(), b.eventRoute.Load()} {
		if r != nil && r.Err() == nil {
			n++
		}
	}
	return n
}
