package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/capability"
	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// Join makes a node with an empty disk a member, by the rules of internal/core/roster. It returns nil when the node is a member, or
// an error if it cannot become one or ctx ends first.
func (j *Manager) Join(ctx context.Context) error {
	defer func() { j.self = j.data.Self(j.data.Get().Incarnation) }()
	if j.data.Get().Incarnation == 0 {
		if err := j.data.Update(func(m *roster.Membership) { m.Incarnation = cluster.NewIncarnation() }); err != nil {
			return err
		}
	}
	if j.data.Get().State != "" {
		return nil
	}
	if j.data.Alone() && !j.NewCluster {
		j.awaitOthers(ctx)
	}
	self := roster.Self{ID: j.data.NodeID, Incarnation: j.data.Get().Incarnation, Roster: j.data.Roster()}
	d, err := j.peers.Decide(ctx, self, func(d roster.JoinDecision, missing string) error {
		if d.Outcome == roster.WaitFounders {
			j.Log.Warn("waiting for " + missing + ": the first start of a cluster requires all initial members. " +
				"If the cluster exists and has replaced them, set --join instead of --peers")
			return j.checkFounders(ctx)
		}
		if j.data.Alone() {
			j.Log.Warn("this node's data directory is empty, and a former member has reported it as the cluster's only member: " +
				"no node can send it the data. Bring its disk back, or restore a backup")
		} else {
			j.Log.Warn("this node's data directory is empty, but it had data before: waiting for the others to elect a leader without it (unavailable: " + missing + ")")
		}
		if !j.othersWerePods() {
			return nil
		}
		return j.checkFirst(ctx)
	})
	if err != nil {
		return fmt.Errorf("stopped before the node became a member: %w", err)
	}
	switch d.Outcome {
	case roster.Join:
		return ErrOutsider
	case roster.Found:
		if strings.HasPrefix(j.data.Token, cluster.RestoredTokenPrefix) {
			return fmt.Errorf("the data directory is empty, and the cluster token %q is that of a restored cluster: set --join instead of --peers if it has other members, or restore a backup; a new cluster needs a token that does not begin with %q", j.data.Token, cluster.RestoredTokenPrefix)
		}
		j.Log.Info("bootstrapping the cluster", "members", len(j.data.Roster().Members))
	case roster.Begin:
		d.Membership.Reason = cluster.ReasonEmpty
		j.Log.Warn("this node's data directory is empty, but it had data before: it is catching up, and takes full part in elections afterwards", "term", d.Membership.MinTerm)
	}
	return j.data.Update(func(m *roster.Membership) { *m = j.data.Annotate(d.Membership) })
}

// aloneFor is how long a node listens for other members before it bootstraps a single-node cluster.
const aloneFor = 2 * time.Second

// awaitOthers waits for aloneFor to learn whether other nodes regard this node as a member. This node may have bootstrapped a
// cluster alone, and lost its disk after other members had joined. Those members try to reach this node every second.
func (j *Manager) awaitOthers(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-time.After(aloneFor):
	case id := <-j.gate.unverified:
		j.Log.Warn("this node's data directory is empty, but another node knows it: contacting that node before bootstrapping a single-node cluster", "node", cluster.HexID(id))
		r := proto.CloneOf(j.data.Roster())
		r.Members, r.Voters = append(r.Members, &command.Member{Id: id}), append(r.Voters, id)
		slices.SortFunc(r.Members, roster.ByID)
		j.data.SetRoster(r)
	}
}

// ErrOutsider means that this node's data directory is new, and that the cluster already exists with other members.
var ErrOutsider = errors.New("this node is not a member of the cluster yet")

// AnswerHello replies to another node's Hello with this node's membership. If the sender has lost its data, and this node is a
// leader that still relies on the sender's old log, this node transfers its leadership.
func (j *Manager) AnswerHello(m *nats.Msg) {
	var h roster.Hello
	if err := json.Unmarshal(m.Data, &h); err != nil {
		return // not a Kvorum node
	}
	reply := roster.HelloReply{Membership: j.data.Get()}
	if reply.State == "" && h.Chain == nil && j.data.Alone() {
		// This node is about to bootstrap alone. Other nodes without data must not count it as a founder of their cluster.
		return
	}
	if j.raft.Started() {
		if j.isOutdated(h) {
			return
		}
		reply.Version, reply.Self, reply.Users = roster.Supported(), j.self, j.data.AuthEnabled.Load()
		if r := j.raft.State().Roster; r.Version > 0 {
			reply.Roster = r
		}
		role := j.raft.Role()
		reply.Term, reply.Leading = role.Term, role.Leading
		if h.HandsOver(role.Leading, role.Term) {
			j.Log.Info("transferring leadership: a member has lost its data, and this leader still relies on its old log", "member", j.data.NameOf(h.Node))
			j.raft.Do(func(on *member.Member) { on.Replica.HandOver(h.Node) })
		}
	}
	if h.Chain != nil && !h.OtherCluster(reply) {
		go j.answerHandshake(m, h, reply) // in a goroutine, because it writes to the disk
		return
	}
	cluster.Respond(m, reply)
}

// isOutdated reports whether the sender of a Hello has no data and runs a release that is too old for the cluster. Such a node
// gets no answer, so that it never starts Raft. Otherwise it would replay the log, reject the entry that raises the cluster
// version, and serve a state that differs from the other members'.
func (j *Manager) isOutdated(h roster.Hello) bool {
	version := j.raft.State().Roster.GetVersion()
	if h.Chain != nil || !capability.OutdatedNodeRefusal.At(version) || h.Version >= version {
		return false
	}
	if j.outdated.Swap(h.Incarnation) != h.Incarnation {
		j.Log.Warn("refusing a node without data that runs an earlier release: upgrade it", "member", j.data.NameOf(h.Node), "cluster version", version)
	}
	return true
}

// vouch waits until a rebuilding node has applied everything that was committed when it asked, and then makes it a full member.
func (j *Manager) vouch(ctx context.Context, caughtUp func()) {
	for j.raft.Barrier(ctx) != nil {
		if !wait.Sleep(ctx, cluster.HelloEvery) {
			return
		}
	}
	if err := j.admit(caughtUp); err != nil {
		j.Fail(fmt.Errorf("recording that the node has caught up: %w", err))
	}
}

// admit makes a rebuilding node a full member. It records that on disk before the node may vote, and only then removes the
// damaged files that were set aside.
func (j *Manager) admit(caughtUp func()) error {
	term := j.raft.Role().Term
	if cluster.IsForgotten(j.data.Get().Reason) {
		kept, err := j.data.Store.KeepDamaged()
		if err != nil {
			return err
		}
		j.Log.Warn("kept the data that the cluster has lost: check whether you need it, then remove it", "directory", kept)
	}
	if err := j.data.Update(func(m *roster.Membership) { m.State, m.MinTerm, m.Reason = roster.StateMember, term, "" }); err != nil {
		return err
	}
	j.raft.Do(func(on *member.Member) { on.Replica.Vouch() })
	caughtUp()
	j.Log.Info("caught up: this node takes part in elections again", "term", term)
	return j.data.Store.ForgetDamaged()
}
