// Package subscribers delivers events to the clients and leaf links of this node.
//
// A plain NATS subscriber cannot detect a missing event, so the node must detect it. A client of this node that stays connected
// gets every event, in order. To ensure that, the node keeps a position in the history, up to which its subscribers have been
// sent every event. Decision 49 explains this design. After a leaf link was down, the clients behind it get only the newest event
// of each key.
//
// # The way of an event
//
//  1. The node polls the fan-outs, which answer with offers. While it has subscribers, it asks one fan-out for a stream of the
//     events after its position (polling.go).
//  2. That fan-out sends batches of finished NATS messages. The node accepts a batch only if it continues the position, and
//     otherwise asks for a new stream. So lost, late and repeated batches do no harm (sending.go).
//  3. The node writes the messages to a local route, and its own NATS server delivers them to the subscribers.
//
// If the node cannot deliver the next events, because they were compacted or the local route has closed, it disconnects its
// subscribers. The node registers its position with package events, so that all nodes keep the history that it still needs.
// If no events arrive for a long time, it disconnects the plain subscribers that wait for one (stall.go).
//
// # State and locks
//
// A fanout.Receiver holds the position and makes the decisions, without I/O. Delivery wraps it: Delivery.mu guards it, and every
// call goes through Delivery.update. Delivery.sending is held from the acceptance of a batch until its messages are on the route,
// which keeps batches in order with each other and with the messages of Delivery.Insert. Insert resends what a leaf link missed
// while it was down.
//
// # Leaf links
//
// [TrackLeafLinks] brings the subscribers behind a leaf link up to date after the link was down. They stay connected to their
// own NATS server, so they cannot notice the outage themselves.
//
// The nodes share the position up to which each leaf node has confirmed its events. When it connects again, at any node, it gets the
// newest event of each key that has changed since then. After a grant, it also gets those of the keys that it could not read before.
// Nodes without a leaf port keep the positions too, for a node that loses its disk.
package subscribers
