// Package cluster knows who this node is, who the other members are, and how to reach them.
// It works without Raft, so that a node can join or rebuild before it has any state.
//
// # Identity
//
// The ids of founders are derived from their names, those of later members from a name and a random number, and the cluster's id
// from the names of its founders and a token. They are stored with the data, compared at every start, and part of every message
// between nodes.
//
// Clusters with the same names and token have the same id, which cannot change: releases compare it, and etcd's clients see it. So
// the list of members also has a UID, derived from their random incarnations; a restore makes a new one. Routes to other clusters
// are closed (decision 48).
//
// A revision means something only in one store. So replies and events carry the UID, and whoever keeps a revision compares it: a
// gateway then forgets what it has seen and cancels its watches, a fan-out whose own cluster is gone starts anew, and the Go client
// ends watches and paged reads with the error "compacted". The KeyValue API has no place for the UID, and refuses to resume after a
// revision that the store has not reached, or skipped in a restore.
package cluster

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/certs"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/internal/protocol/timing"
	"github.com/kvorum/kvorum/internal/system/background"
	"github.com/kvorum/kvorum/libs/shared/wait"
)

// Options are the settings that identify a node and its listeners. See node.Config.
type Options struct {
	Secret, SecondarySecret                    string
	Name, Token, DataDir                       string
	Peers                                      []Peer
	Advertise, Listen, PeerListen, RouteListen string
	JoinHosts                                  []string
	Routes, InboxPrefixes                      []string
	Doors                                      natsbus.Doors
	MaxSubscriptions, MaxRequestBytes          int
	MinFreeBytes                               uint64
	Timing                                     timing.Scale
	Certs                                      *certs.Source
	AllowPlain, ClientCertAuth, SharedDisk     bool
	AllowAnonymous                             bool
	Log                                        *slog.Logger
}

// View is the local member's view of the cluster. It outlives the node's data, which a rebuild
// replaces. Identity, Token and Admitted change only while no Raft node runs.
type View struct {
	Options Options
	badgerstore.Identity
	Token string // the cluster token in effect
	// Admitted says that the node is a member, or may become one at its first start. Removed says that it was a member and has
	// been removed.
	Admitted, Removed bool
	// AuthEnabled is whether authentication is enabled, as last reported by the state or by another member. It is used while this
	// node has no current state.
	AuthEnabled atomic.Bool
	// Changed is notified when the roster, AuthEnabled or the result of PeerAddresses changes.
	Changed wait.Signal
	// Budget is for the background work of the store and of the node.
	Budget background.Budget

	known atomic.Pointer[command.Roster] // the newest known roster; at cluster version 0, the initial members
	moves sync.Map                       // maps a member's id to a value of type move: see Relocate

	metMember atomic.Bool
}

// NewView reads the data directory, and falls back on Options.Peers.
func NewView(o Options) *View {
	v := &View{Options: o, Token: cmp.Or(o.Token, DefaultToken), Changed: wait.NewSignal()}
	v.Name, v.NodeID, v.ClusterID = o.Name, Peer{Name: o.Name}.ID(), ID(o.Peers, o.Token)
	found, m := badgerstore.Inspect(o.DataDir)
	v.known.Store(initialRoster(o.Peers, m.Founders))
	v.Admitted = v.Find(v.NodeID) != nil
	if m.Roster.GetVersion() > 0 {
		v.NodeID, v.Removed = found.NodeID, m.State == roster.StateRemoved
		v.Admitted = !v.Removed
		if o.Token == "" || o.Token == m.Token {
			v.Token = m.Token
			// --peers may be an older or newer list if it shares another node with the roster.
			// Otherwise it must be the list that the cluster was created with.
			if len(o.Peers) == 0 || slices.ContainsFunc(o.Peers, func(p Peer) bool { return p.Name != o.Name && roster.Named(m.Roster, p.Name) != nil }) {
				v.ClusterID = found.ClusterID
			}
		}
		v.known.Store(m.Roster)
		v.AuthEnabled.Store(m.Users)
	}
	return v
}

// Outsider returns the view of a node that is no member, and knows only the other nodes in --peers. It announces no cluster UID
// and has an id of its own, so other nodes mistake it neither for this member nor for a successor of their cluster.
func (v *View) Outsider() *View {
	outsider := &View{Options: v.Options, Identity: v.Identity, Token: v.Token, Changed: wait.NewSignal()}
	outsider.NodeID = JoinerID(v.Name, NewIncarnation())
	others := slices.DeleteFunc(slices.Clone(v.Options.Peers), func(p Peer) bool { return p.Name == v.Name })
	outsider.known.Store(initialRoster(others, nil))
	return outsider
}

// initialRoster lists the members at cluster version 0: the peers that created the cluster,
// or all of them before the first start.
func initialRoster(peers []Peer, founders map[uint64]uint64) *command.Roster {
	r := &command.Roster{}
	for _, p := range peers {
		if _, ok := founders[p.ID()]; ok || len(founders) == 0 {
			r.Members = append(r.Members, &command.Member{Id: p.ID(), Name: p.Name, PeerAddress: p.Address})
		}
	}
	slices.SortFunc(r.Members, roster.ByID)
	for _, m := range r.Members {
		r.Voters = append(r.Voters, m.Id)
	}
	return r
}

// Roster returns the newest known membership. Callers must not modify it.
func (v *View) Roster() *command.Roster { return v.known.Load() }

// SetRoster replaces the membership, whether r is newer or not.
func (v *View) SetRoster(r *command.Roster) { v.known.Store(r) }

// Find returns a member, or nil.
func (v *View) Find(id uint64) *command.Member { return roster.Find(v.Roster(), id) }

// NameOf returns a node's name, or its id if the name is unknown.
func (v *View) NameOf(id uint64) string {
	if m := v.Find(id); m != nil {
		return DisplayName(m)
	}
	return HexID(id)
}

// Others returns the members except this node.
func (v *View) Others() []*command.Member {
	return slices.DeleteFunc(slices.Clone(v.Roster().Members), func(m *command.Member) bool { return m.Id == v.NodeID })
}

// Alone reports whether there is no other member.
func (v *View) Alone() bool { return len(v.Others()) == 0 }

// Standby reports whether this node is a standby.
func (v *View) Standby() bool { return roster.IsStandby(v.Roster(), v.NodeID) }

// Learn adopts a roster if it is newer than the known one.
func (v *View) Learn(r *command.Roster) (newer bool) {
	for {
		known := v.known.Load()
		if r.GetChanges() <= known.GetChanges() {
			return false
		}
		if v.known.CompareAndSwap(known, r) {
			v.Changed.Notify()
			return true
		}
	}
}

// Forget resets the roster to version 0, so that any roster of another member counts as newer. It is for a node that knows
// membership changes which the cluster has lost.
func (v *View) Forget(founders map[uint64]uint64) {
	r := proto.CloneOf(v.Roster())
	r.Version, r.Changes, r.Removed = 0, 0, nil
	if len(founders) > 0 {
		r.Voters = slices.Sorted(maps.Keys(founders))
	}
	v.known.Store(r)
}

// Annotate returns the membership record m, updated with the newest known roster, the cluster token and whether authentication is
// enabled.
func (v *View) Annotate(m roster.Membership) roster.Membership {
	if r := v.Roster(); r.Version > 0 && r.Changes > m.Roster.GetChanges() {
		m.Roster = r
	}
	if m.Roster.GetVersion() > 0 {
		m.Token, m.Users = v.Token, v.AuthEnabled.Load()
	}
	return m
}

// StoreConfig returns the configuration for opening the data directory. The Raft log of an initial member starts after a snapshot
// that contains only the list of members. The log of a node that joins later starts empty.
func (v *View) StoreConfig() badgerstore.Config {
	c := badgerstore.Config{
		Dir: v.Options.DataDir, Identity: v.Identity, Logger: v.Options.Log, Budget: &v.Budget,
		ScanOnly: mvcc.ScanOnly, Head: mvcc.Head, KeepFreeBytes: v.Options.MinFreeBytes, RollBack: true,
	}
	if r := v.Roster(); r.Version == 0 {
		one := uint64(1)
		c.Bootstrap = &raftpb.SnapshotMetadata{ConfState: &raftpb.ConfState{Voters: r.Voters}, Index: &one, Term: &one}
	}
	return c
}
