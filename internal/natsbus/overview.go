package natsbus

// This file is a guide to the implementation. The package comment in doc.go states the guarantees.
//
// # Main types
//
// A node has one PeerBus and one ClientBus, each with its own embedded NATS server (decision 3). PeerBus is implemented in
// internal/peer. ClientBus (client.go) configures the public server, and most of its methods delegate to these packages:
//
//	internal/embedded     starts a server, and checks and diagnoses its routes
//	internal/accounts     defines the accounts, subjects and permissions
//	internal/logins       admits connections, and finds those whose permissions are out of date
//	internal/connections  lists and closes connections, pauses those that send too much, and bounds the backlog of subscribers
//	internal/leafs        checks the links of leaf nodes
//	internal/localroute   speaks NATS's route protocol to this process's own server
//	internal/natsx        holds all access to nats-server's private fields and log messages
//
// # The way of a request
//
//  1. The client logs in. ClientConfig.Login names its principal, and the connection joins that principal's account.
//  2. The client publishes a request, for example on kv.put.x. Its account imports the subject from the shared account with the
//     prefix kvas.PRINCIPAL. Anonymous clients are in the shared account, and their requests get no such prefix.
//  3. Subject mappings, which the node sets with AnswerAt and StampAt, add a prefix that directs the request to one node's
//     process. The prefix of StampAt also holds a stamp, by which late copies of a write and outdated logins are refused
//     (decision 47).
//  4. The node receives the request on an in-process connection, and recovers the stamp and the principal with CutStamp and
//     Sender. It checks the reply subject with CheckReply before it handles the request.
//
// No client may publish on a subject with the prefix kvas.PRINCIPAL, so the handler can trust the principal in the subject. The
// bus decides only which subjects a client may use; the node authorizes each request for its keys.
//
// # The way of an event
//
// Each node delivers events only to its own subscribers (decision 49). With OpenEventRoute, the node opens a local route, which
// is a NATS route connection to its own embedded server. It then passes each event to SendEvent. A NATS server never forwards a
// message from one route to another, so the event stays on this node. The permissions of each subscriber's login decide whether
// it may receive the event, and Revise closes the connections whose permissions have been reduced.
