package natsbus

import (
	"bytes"
	"context"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/kvorum/kvorum/internal/natsbus/internal/accounts"
	"github.com/kvorum/kvorum/internal/natsbus/internal/connections"
	"github.com/kvorum/kvorum/libs/api"
)

// Subscribed reports whether a client or leaf link of this server subscribes to a subject. The answer is exact: a new
// subscription is counted before the client's next Flush returns.
func (b *ClientBus) Subscribed(subject string) bool { return b.interest.Local(subject) }

// SubscribedAt is like Subscribed, for another server. It knows only the subscriptions that have reached this server over the
// route.
func (b *ClientBus) SubscribedAt(serverName, subject string) bool {
	return b.interest.Remote(serverName, subject)
}

// HasSubscribers reports whether a client or leaf link of this server subscribes to the subjects of watches: events, tail
// messages or progress messages. It may scan every subscription.
func (b *ClientBus) HasSubscribers() bool { return b.interest.AnyLocal(accounts.GetsEvents) }

// PlainSubscribers returns the ids of the clients of this server that subscribe to one of some subjects, or to any events if
// subjects is nil. It leaves out leaf links, and Kvorum's own clients, which notice missing events themselves.
func (b *ClientBus) PlainSubscribers(subjects map[string]bool) (ids []uint64) {
	found := map[server.ClientAuthentication]bool{}
	if subjects == nil {
		for _, c := range b.logins.Connections.Subscribers() {
			found[c] = true
		}
	}
	for subject := range subjects {
		b.interest.EachLocal(subject, func(c server.ClientAuthentication) { found[c] = true })
	}
	if len(found) == 0 {
		return nil
	}
	for _, c := range b.Connections() {
		if client := b.server.NATS.GetClient(c.ID); client != nil && found[client] && !isOwnClient(c.Name) {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// OpenEventRoute opens a LocalRoute that delivers watch events to the subscribers of this server only. The function subscribed is
// called soon after a subject of events, tail messages or progress messages gets its first subscriber, but not for wildcard
// subscriptions. subscribed must not block. While the route is open, the total size of the subscribers' unread messages is
// limited.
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

// NotifyLargeReply makes the server measure the unread messages of its subscribers more often, for some seconds. It does not
// block.
func (b *ClientBus) NotifyLargeReply() { b.logins.Connections.LargeReply.Notify() }

// QueueGroups returns the value of Outgoing.QueueGroups for an event: the NATS queue groups to which this node must deliver the
// event. Every node delivers each event, but a queue group must get it only once. So one node is chosen among those at which the
// group has members: the node whose name, hashed together with the event, gives the highest value.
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
