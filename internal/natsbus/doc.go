// Package natsbus connects the parts of a cluster through two embedded NATS
// servers.
//
// The peer bus (StartPeer) is private to the storage nodes. It carries Raft
// messages, snapshots, and requests that one node passes to another. No client
// can reach it: its client listener is on loopback and admits only connections
// from inside the process, and a route needs the cluster's secret. Each kind of
// traffic has its own account. Log entries and snapshots share a route connection
// and Raft's other messages have their own, so that bulk data cannot delay a heartbeat.
//
// The client bus (StartClient) is public. Clients, the services that answer
// them and the watch fan-out meet there. Nothing that happens on it, including
// floods and slow readers, can affect consensus, because it is a separate
// server with separate connections.
//
// ClientConfig.Login says who a client is. Each principal has an account of its own on the
// client bus, so that the subject on which a request arrives is its identity (As, Sender),
// and nobody sees the requests, answers and inboxes of others. ClientBus.Revise ends the
// connections of those who lost a right. Browsers and the NATS servers of other sites come in
// by Doors, and are clients like all others.
//
// The members of the cluster may change while both run: see PeerBus.SetMembers and
// ClientBus.SetRoutes. Both buses take configurations for TLS; what changes in these
// through callbacks holds for the next connections.
//
// A message is delivered unaltered or not at all, and only to the node and
// cluster that it names. Every queue and window has a limit in a limits.go.
// Delivery itself is not guaranteed: Raft and the callers of requests repeat
// what is lost. Appends from one sender to one receiver stay in order as long as no
// connection is lost or made, and so do all other messages among themselves.
package natsbus
