// Package embedded runs a NATS server inside the process. It has what the client bus and
// the peer bus both need: starting and stopping, routes and their authentication, the
// diagnosis of missing routes, and the server's log. Each bus starts a server of its own,
// and this package has no state that they share.
package embedded
