package natsbus

import (
	"bytes"
	"context"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/libs/natsbus/internal/connections"
)

// Subscribed reports whether a client or leaf link of this server subscribes to a subject. It is exact: a subscription counts
// before its client's flush returns.
func (b *ClientBus) Subscribed(subject string) bool { return b.interest.Local(subject) }

// SubscribedAt is like Subscribed, for another server. It knows only the subscriptions that have reached this server over the
// route.
func (b *ClientBus) SubscribedAt(serverName, subject string) bool {
	return b.interest.Remote(serverName, subject)
}

// HasSubscribers reports whether a client or leaf link of this server subscribes to events, tails or progress. It may scan every
// subscription.
func (b *ClientBus) HasSubscribers() bool { return b.interest.AnyLocal(accounts.GetsEvents) }

// OpenEventRoute opens a local route that delivers events to the subscribers of this server only. subscribed is called soon after
// an event, tail or progress subject gets its first subscriber, but not for wildcard subscriptions. It must not block. While the
// route is open, the total size of the subscribers' unread messages is limited.
func (b *ClientBus) OpenEventRoute(ctx context.Context, subscribed func()) (*LocalRoute, error) {
	route, err := b.openRoute(ctx, nil, func(*LocalRoute) RouteHandler { return eventInterest(subscribed) }, b.eventRoute.Store)
	if err == nil {
		go b.logins.Connections.WatchBacklog(route.Done())
	}
	return route, err
}

// SendEvent sends a message on the route from OpenEventRoute, like LocalRoute.Send. If the subscribers' unread messages exceed
// their limit, it waits for the subscribers to read, and disconnects the slowest ones once events are two seconds late. Calls
// must not overlap.
func (b *ClientBus) SendEvent(route *LocalRoute, m *Outgoing) bool {
	return b.logins.Connections.SendEvent(b.interest, route, m)
}

// NotifyLargeReply makes the server watch the unread messages of its subscribers closely for some seconds. It does not block.
func (b *ClientBus) NotifyLargeReply() { b.logins.Connections.LargeReply.Notify() }

// QueueGroups returns the value of Outgoing.QueueGroups for an event: the queue groups that this node serves. Every node delivers
// each event, but a group must get it only once. So, among the nodes at which a group has members, the node with the highest hash
// of its name and the event serves the group.
//
// header is the event's header in NATS wire format, or nil if no other node delivers the event. If the names of the groups do not
// fit on one protocol line, the clients with the longest lists of groups are disconnected.
func (b *ClientBus) QueueGroups(subject string, header []byte) (groups []byte) {
	b.interest.QueueGroups(subject, func(group []byte, others []string) {
		_, revision, _ := bytes.Cut(header, []byte("\n"+api.HeaderRevision+":"))
		revision, _, _ = bytes.Cut(revision, []byte("\r"))
		rank := func(node string) uint64 { return xxhash.Sum64String(node + " " + subject + string(revision)) }
		if header == nil || !slices.ContainsFunc(others, func(other string) bool { return rank(other) > rank(b.cfg.Name) }) {
			groups = append(append(groups, group...), ' ')
		}
	})
	if len(groups) > connections.LinkGroupsBytesMax {
		return b.logins.Connections.FitQueueGroups(b.interest, subject, groups, routeLineBytesMax-len(subject))
	}
	return groups
}

type eventInterest func()

// Message implements RouteHandler. The route subscribes to nothing.
func (eventInterest) Message(*RouteMsg) {}

// Interest implements RouteHandler.
func (subscribed eventInterest) Interest(account, subject string, present bool) {
	if present && account == "" && accounts.GetsEvents(subject) {
		subscribed()
	}
}
