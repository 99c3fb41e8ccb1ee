package raftnode

import (
	"io"
	"sync/atomic"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// transfer counts the bytes of a snapshot as they are read.
type transfer struct {
	io.Reader
	done  atomic.Uint64
	total uint64
}

// Read implements io.Reader.
func (t *transfer) Read(p []byte) (int, error) {
	n, err := t.Reader.Read(p)
	t.done.Add(uint64(n))
	return n, err
}

// track reports the progress of a transfer until end is called.
func (s *snapshots) track(kind string, peer uint64, t *transfer) (end func()) {
	o := &s.node.opts
	return s.tasks.Begin(o.Log, Task{Kind: kind, Peer: o.Cluster.NameOf(peer), Bytes: func() (uint64, uint64) { return t.done.Load(), t.total }})
}

// Transfers returns the progress of the snapshots that the node is sending or receiving.
func (n *Node) Transfers() []*kvpb.Task { return n.snapshots.tasks.Status() }
