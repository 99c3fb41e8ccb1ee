// Package watch implements the watch fan-out service. It has three parts, in internal:
//
//   - follow reads the committed events, and keeps the newest in memory.
//   - publish turns them into messages, and sends each node those after the node's own position.
//   - history answers kv.history and kv.sync.
//
// Package core/fanout has the rules.
//
// You can run any number of replicas. They store nothing, and do not know of each other: each node chooses one, and changes to
// another when that fails. A replica is started with the route addresses of some nodes, and learns those of the others from them.
package watch
