// Package etcd implements a gateway that speaks etcd's v3 API, so that etcdctl,
// clientv3 and Kubernetes run on Kvorum unchanged. It is an ordinary client of
// the NATS protocol and stores nothing: you can run any number of gateways, and
// clients can move between them at any time. One can also run in the process of a node,
// which is then handed what it can answer itself: Config.Node.
//
// # Where to find what
//
//	run.go        the listeners, and the order in which things start and stop
//	intercept.go  what applies to every call: client versions, hasleader; with
//	              leadership.go, streams.go and metrics.go
//	protection.go protected mode; exposure.go refuses a listener that is weaker than the nodes
//	lease.go      the Lease service; keepalive.go shares renewals among streams
//	watch.go      the Watch service, on package hub, which follows the store
//	lock.go       Lock and Election, on etcd's own client-side recipes
//	http.go       version and the JSON form of the API; with health.go and exposition.go
//
// Package internal/upstream is the connection to the nodes, and makes the headers of responses.
// Package internal/kv is the KV service, and internal/etcdadmin has Cluster and Maintenance.
// Package internal/convert validates and translates requests, responses and errors. Package
// internal/mux serves gRPC and HTTP on one port, with or without TLS. Package internal/etcdauth finds
// out who calls, and is the Auth service.
//
// # What it guarantees
//
// Clients match on etcd's error codes and texts, so these are exact. If a
// request has several mistakes, the gateway reports the same one as etcd.
// Linearizable means the same as everywhere in Kvorum, whichever gateway a
// client asks. If the store cannot do what an RPC asks for, the answer is
// Unimplemented with an explanation. docs/reference/etcd-compatibility.md lists all
// differences.
// # Watches and locks
//
// Watches do not use the fan-out, because etcd promises previous values, and a revision with every message. While somebody watches,
// the gateway follows the committed events by long polls (decision 18). Locks and elections are etcd's own client-side recipes,
// which the gateway runs against itself, so they exclude everyone else who uses those recipes.
//
// # Users
//
// Each request carries the token of its caller to the nodes, which authorize it: the gateway
// decides nothing. Only watches follow the store's events for all callers together. For
// each of them, the gateway asks the nodes whether its caller may read the range: before it
// begins, and whenever users or roles have changed, before it tells of any later event.
//
// # Dependencies
//
// go.etcd.io/etcd/api provides the messages, stubs and error texts, and
// go.etcd.io/etcd/client the recipes for locks and elections. From
// go.etcd.io/etcd/server only the messages of the Lock and Election services
// are used, which etcd keeps there.
package etcd
