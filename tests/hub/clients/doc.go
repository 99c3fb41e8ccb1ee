// Package clients tests the Go client, the command line, the etcd gateway and the console behind a
// stock NATS hub: subject prefixes, credentials files, contexts and inbox prefixes.
package clients
