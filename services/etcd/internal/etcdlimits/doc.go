// Package etcdlimits keeps each client of a gateway within its share of connections, watches and uploads.
//
// # Connections and watches
//
// The [Registry] counts what the connections of a gateway cost, reports that to the nodes, and
// enforces the limits of users on connections and watches. The nodes enforce the other limits.
//
// # Uploads
//
// [Uploads] makes a large write wait for an upload slot (a turn of fair.Uploads) before the gateway reads its request.
// Meanwhile, HTTP/2 flow control keeps the request in the client, except for the bytes of one stream's window. Other streams of
// the same connection are not held up.
package etcdlimits
