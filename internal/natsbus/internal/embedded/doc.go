// Package embedded runs a NATS server inside the process. A node has two such servers: the client bus for its clients, and the
// peer bus for Raft. This package has what both need: starting and stopping, routes and their authentication, the diagnosis of
// missing routes, and the server's log. The two servers share no state in this package.
package embedded
