// Package node is the storage node: it answers requests on the client bus, takes
// part in Raft over the peer bus, applies committed commands to the state
// machine and keeps both on disk. Run starts one and serves until its context
// ends.
//
// This package only reads the configuration, connects the components (node.go), and starts and
// stops them (run.go). The components are in internal; ARCHITECTURE.md has the path of a write through them.
//
// The first storage error stops the node: nothing is acknowledged after it. A
// node whose data is damaged becomes one that answers for its status alone, until
// it can begin anew from the others' data.
package node
