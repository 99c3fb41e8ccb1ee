package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/kvorum/kvorum/internal/badgerstore"
	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/internal/core/store"
	"github.com/kvorum/kvorum/internal/natsbus"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/services/node/internal/authn"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
	"github.com/kvorum/kvorum/services/node/internal/routing"
	"github.com/kvorum/kvorum/services/node/wire"
)

// sourceTimeout is how long a node with corrupt data waits for a healthy majority from which it can rebuild.
const sourceTimeout = time.Minute

var errDamaged = api.Errorf(api.KindUnavailable, "this node's data is corrupt: try another node")

// StopThenNote returns a function that stops the node with stop and then, if the cause is corruption, records the corruption on
// disk with note. The node is stopped first, because the write to disk may be slow, and the node must not answer requests
// meanwhile.
func StopThenNote(stop func(error), note func(reason string) error, log *slog.Logger) func(error) {
	return func(e error) {
		stop(e)
		if !cluster.IsDamage(e) {
			return
		}
		// ErrClosed is harmless: serve records the corruption itself before it closes the store.
		if err := note(oneLine(e)); err != nil && !errors.Is(err, store.ErrClosed) {
			log.Error("cannot record the corruption: the next start may not detect it", "damage", oneLine(e), "error", err)
		}
	}
}

// damagedNode is a node whose data cannot be trusted. It takes no part in Raft and serves no data. It reports its status, and
// waits for a healthy majority from which it can rebuild.
type damagedNode struct {
	view    *cluster.View
	version string
	reason  error
	known   map[uint64]uint64 // the initial members, if they can still be read from the data
	peers   *cluster.Peers
	clients *natsbus.ClientBus
	self    roster.Self
}

// Rebuild moves a node's corrupt data aside, and prepares the directory for copying the data from the other members. If it
// returns nil, the node may be started on the directory. Nothing in the directory is touched until a healthy majority has elected
// a leader without this node.
func Rebuild(ctx context.Context, s *cluster.View, version string, reason error) error {
	cfg := &s.Options
	_, was := badgerstore.Inspect(cfg.DataDir)
	if cluster.IsForgotten(reason.Error()) {
		s.Forget(was.Founders)
	}
	d := &damagedNode{view: s, version: version, reason: reason, known: was.Founders,
		self: roster.Self{ID: s.NodeID, Incarnation: cluster.NewIncarnation(), Damaged: true, Roster: s.Roster()}}
	if s.Alone() {
		return d.noSource("a single-node cluster has no other member to copy it from")
	}
	cfg.Log.Error("this node's data cannot be trusted: it has stopped serving it, and is looking for a healthy majority to rebuild from", "reason", oneLine(reason))
	defer d.close()
	if err := d.listen(ctx); err != nil {
		return errors.Join(reason, err)
	}
	began := time.Now()
	decision, err := d.peers.Decide(ctx, d.self, func(_ roster.JoinDecision, missing string) error {
		if time.Since(began) >= sourceTimeout {
			return d.noSource("no healthy majority of the other members elected a leader without this node within " + sourceTimeout.String() + " (unavailable: " + missing + ")")
		}
		cfg.Log.Warn("waiting for the others to elect a leader without this node, whose data is corrupt (unavailable: " + missing + ")")
		return nil
	})
	if err != nil {
		return err
	}
	if decision.Outcome == roster.Removed {
		return cluster.ErrRemoved
	}
	m := s.Annotate(decision.Membership)
	m.Reason = oneLine(reason)
	cfg.Log.Warn("rebuilding: moving the corrupt files aside, and copying the data from the other members", "aside", badgerstore.AsideDir(cfg.DataDir), "term", m.MinTerm)
	if err := badgerstore.Replace(s.StoreConfig(), m); err != nil {
		return errors.Join(reason, err)
	}
	return nil
}

// noSource returns the error for a node that has no healthy members to rebuild from. The error says what is corrupt, where it is,
// and what to do.
func (d *damagedNode) noSource(why string) error {
	dir := d.view.Options.DataDir
	do, when := "start the other members, then this one; if a majority has corrupt data, repair their disks first", "once its files are repaired"
	if d.view.Alone() {
		do, when = "repair the disk, or replace the directory with a copy that was made while the node was stopped", "once it is repaired, or to continue with what can still be read"
	}
	if exists(badgerstore.AsideDir(dir)) {
		do += "; the original corrupt files are in " + badgerstore.AsideDir(dir)
	}
	if exists(badgerstore.DamageFile(dir)) {
		do += "; " + when + ", remove " + badgerstore.DamageFile(dir)
	}
	return fmt.Errorf("the data in %s is corrupt or inaccessible, and %s: its files were not changed: %s (%w)", dir, why, do, d.reason)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// listen starts both buses. The node answers only the hello requests of other nodes, and requests for its own status.
func (d *damagedNode) listen(ctx context.Context) (err error) {
	if d.peers, err = d.view.StartPeers(ctx, discardInbox{}); err != nil {
		return err
	}
	d.peers.HandleForward(func(m *nats.Msg) {
		if m.Subject != cluster.SubjectHello {
			routing.RespondError(m, errDamaged)
			return
		}
		cluster.Respond(m, roster.HelloReply{Membership: roster.Membership{
			Incarnation: d.self.Incarnation, State: roster.StateDamaged, Founders: d.known, Users: d.view.AuthEnabled.Load(),
		}})
	})
	if d.clients, err = d.view.StartClients(d.login); err != nil {
		return err
	}
	conn, err := d.clients.Service()
	if err != nil {
		return err
	}
	for _, from := range []string{"", natsbus.As("*")} {
		if _, err = conn.Subscribe(from+api.SubjectStatus+"."+d.view.Name, natsbus.WithValidReply(d.serveStatus)); err != nil {
			return err
		}
	}
	return routing.RefuseOrdered(conn, errDamaged)
}

// login admits clients, whose reads the other nodes answer. This node cannot verify users, so while authentication is enabled it
// admits only clients that have the cluster's secret.
func (d *damagedNode) login(c natsbus.Credentials) (natsbus.Client, error) {
	if !d.view.AuthEnabled.Load() {
		return natsbus.Client{}, nil
	}
	if c.Proven != auth.System {
		return natsbus.Client{}, authn.ErrNotCaughtUp
	}
	return natsbus.Client{Principal: c.Proven}, nil
}

func (d *damagedNode) close() {
	if d.clients != nil {
		d.clients.Close()
	}
	if d.peers != nil {
		d.peers.Close()
	}
}

func (d *damagedNode) serveStatus(m *nats.Msg) {
	r, err := wire.Status.Parse(m, auth.System)
	var a wire.Answer
	if err == nil {
		a, err = r.Answer(d.status(), 0)
	}
	if err != nil {
		routing.RespondError(m, err)
		return
	}
	a.Header[api.HeaderNode] = []string{api.HeaderText(d.view.Name)}
	_ = m.RespondMsg(&nats.Msg{Header: a.Header, Data: a.Body}) // fails only while stopping
}

func (d *damagedNode) status() *kvpb.StatusResponse {
	return &kvpb.StatusResponse{
		Node: d.view.Name, NodeId: d.self.ID, ClusterId: d.view.ClusterID, Version: d.version,
		Alarms: []string{string(api.KindCorrupt)}, State: api.StateDamaged, StateReason: oneLine(d.reason),
		Members: d.peers.Members(d.view.Roster(), 0),
	}
}

// discardInbox discards the Raft messages to a node that takes no part in Raft.
type discardInbox struct{}

func (discardInbox) Receive(uint64, []*raftpb.Message) {}
func (discardInbox) PeerLost(uint64)                   {}

func oneLine(err error) string { return strings.Join(strings.Split(err.Error(), "\n"), "; ") }
