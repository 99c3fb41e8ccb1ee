// Package certs makes TLS configurations from PEM files, and exchanges their
// certificates when the files change: connections stay, and nobody restarts.
//
//	var files certs.Files
//	files.Flags(flags)
//	...
//	source, err := files.Load(logger)
//	server, err := source.ServerConfig() // for clients
//	routes, err := source.NodeConfig()   // among nodes, for both directions
//	client := source.ClientConfig()      // to a server
//
// Files are looked at when a handshake comes, at most once a second. If they do
// not load or do not match, the last good ones stay in use and the log says why,
// once. What is no regular file, such as a shell's <(...), is read at the start only.
//
// A long-running program also runs [Source.Watch] or [Source.WatchClient], which close the
// connections that a removed CA authenticated.
//
// Three kinds of certificates exist. Those of nodes and gateways carry a DNS name
// that all of their kind share ([NodeName], [GatewayName]), beside their hosts.
// The common name of a user's is the user's name. Package authority makes them;
// any other CA can, if it sees to these names: whoever it gives NodeName to is
// trusted as a node.
//
// Revocation lists apply to the certificates of clients and of other nodes. They are
// reloaded with the other files, and Watch closes the connections that they revoke. An older
// list undoes no revocation.
package certs
