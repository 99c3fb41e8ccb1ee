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

// SubscribedAt is Subscribed for another server, as far as this one has heard.
func (b *ClientBus) SubscribedAt(serverName, subject string) bool {
	return b.interest.Remote(serverName, subject)
}

// HasSubscribers reports whether Subscribed is true for any event, tail or progress. It may look at every subscription.
func (b *ClientBus) HasSubscribers() bool { return b.interest.AnyLocal(accounts.GetsEvents) }

// OpenEventRoute opens a local route on which events reach the subscribers of this server, and of no other. subscribed, which
// must not block, is called soon after a subject of events, tails or progress gets its first subscriber, unless that uses a wildcard.
// While the route is open, the unread messages of the subscribers have a limit.
func (b *ClientBus) OpenEventRoute(ctx context.Context, subscribed func()) (*LocalRoute, error) {
	route, err := b.openRoute(ctx, nil, func(*LocalRoute) RouteHandler { return eventInterest(subscribed) }, b.eventRoute.Store)
	if err == nil {
		go b.logins.Connections.WatchBacklog(route.Done())
	}
	return route, err
}

// SendEvent is Send for the route of OpenEventRoute. While too much waits for the subscribers, it waits for them, and
// disconnects the slowest once events are two seconds late. Calls must not overlap.
func (b *ClientBus) SendEvent(route *LocalRoute, m *Outgoing) bool {
	return b.logins.Connections.SendEvent(b.interest, route, m)
}

// NotifyLargeReply makes the server watch the unread messages of its subscribers closely for some seconds. It does not block.
func (b *ClientBus) NotifyLargeReply() { b.logins.Connections.LargeReply.Notify() }

// QueueGroups returns Outgoing.QueueGroups for an event that every node delivers. Of the nodes at which a group has members, the one
// with the highest hash of its name and the event serves it. header is in the form of the NATS protocol, or nil if no other node
// delivers the event. If the groups do not fit on one protocol line, the clients with most of them are closed.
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
