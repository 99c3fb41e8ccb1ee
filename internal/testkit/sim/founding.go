package sim

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/store/memstore"
)

// bootstrap is what the founders begin behind.
func (w *world) bootstrap() *raftpb.SnapshotMetadata {
	one := uint64(1)
	conf := &raftpb.ConfState{}
	for i := range w.o.Nodes {
		conf.Voters = append(conf.Voters, uint64(i+1))
	}
	return &raftpb.SnapshotMetadata{ConfState: conf, Index: &one, Term: &one}
}

// founders are the incarnations that the cluster was founded with.
func (w *world) founders() map[uint64]uint64 {
	all := map[uint64]uint64{}
	for id := range uint64(w.o.Nodes) {
		all[id+1] = id + 1
	}
	return all
}

// empty is the disk that a node begins with: a founder's log begins behind the
// founding, that of a node which joined later with what a leader sends.
func (n *node) empty() *memstore.Store {
	if founders := n.w.bootstrap(); slices.Contains(founders.GetConfState().GetVoters(), n.id) {
		return memstore.New(founders)
	}
	return memstore.New(nil)
}

func asMember(id uint64) *command.Member {
	return &command.Member{Id: id, Name: string(rune('a' + id)), Incarnation: id}
}

// founding is the roster of the nodes that the cluster began with.
func (w *world) founding() *command.Roster {
	r := &command.Roster{Version: 1}
	for _, id := range w.bootstrap().GetConfState().GetVoters() {
		r.Members, r.Voters = append(r.Members, asMember(id)), append(r.Voters, id)
	}
	return r
}
