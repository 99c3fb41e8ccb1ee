// Package connections lists, measures, pauses and closes the connections of clients and leaf nodes to a server of the client bus.
//
// nats-server limits each connection separately. A node must also limit all connections together, and needs facts about them that
// the server does not report. There is one Table for each server. The server owns the connections, and the Table looks them up on
// demand, through the server's monitoring API or package natsx.
//
// # The backlog of subscribers
//
// An event is queued once for each subscriber, so many slow subscribers could exhaust the node's memory even if each stays within
// its own limit. Table.SendEvent therefore measures the unread bytes of all subscribers, and waits while they exceed
// Table.BacklogMax. If waiting does not help, it closes the connections with the largest backlogs (backlog.go).
// Table.WatchBacklog does the same for messages that cannot wait, such as replies.
//
// An event is never dropped to reduce the backlog. A subscriber that is too slow loses its connection, so it can tell that it may
// have missed events. Decision 49 describes the delivery of events, and decision 42 the handling of overload.
//
// # Other files
//
//   - queues.go handles an event with more queue groups than fit on one protocol line.
//   - silence.go finds dead connections, so that they do not count against a user's limit.
//   - traffic.go reports the traffic of each connection.
//   - gateways.go records which etcd gateways are connected, and which of them serve clients without a login.
//
// # Flow control
//
// Flow control (flow*.go) keeps one client from exhausting the resources that all clients of a NATS server share:
//   - the connections (Owners)
//   - the route to the leader (window)
//   - the memory for subscriptions (flow_inboxes.go)
//   - the memory for large messages (Uploads)
//   - the queue of writes without a reply subject (Publishers)
//
// The NATS server has no hooks for messages and subscriptions, so one loop (RunFlowControl) polls the server's counters. That loop never
// pauses or restricts leaf nodes, because that would affect all of their clients.
package connections
