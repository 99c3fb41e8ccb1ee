// Package certs builds TLS configurations from PEM files, and reloads their certificates when the files change, without a restart
// and without closing connections.
//
//	var files certs.Files
//	files.Flags(flags)
//	...
//	source, err := files.Load(logger)
//	server, err := source.ServerConfig() // for clients
//	routes, err := source.NodeConfig()   // among nodes, for both directions
//	client := source.ClientConfig()      // to a server
//
// The files are checked for changes during a handshake, at most once a second. If they cannot be loaded or do not match each
// other, the last good ones stay in use, and the reason is logged once. A file that is not a regular file, such as a shell's
// <(...), is read only at the start.
//
// A long-running program also runs [Source.Watch] or [Source.WatchClient], which close the
// connections that a removed CA authenticated.
//
// There are three kinds of certificates. All certificates of nodes have the DNS name [NodeName], and all certificates of gateways
// have [GatewayName], in addition to their hosts. The common name of a user's certificate is the user's name. Package authority
// issues all three kinds. Any other CA can too, but it must guard those names: every certificate with NodeName is trusted as a
// node.
//
// Revocation lists apply to the certificates of clients and of other nodes. They are reloaded with the other files, and Watch
// closes the connections whose certificates they revoke. Neither an older list nor a missing one undoes a revocation.
package certs
