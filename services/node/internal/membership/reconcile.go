package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// reconcileEvery is how often a node retries announcing its address and removing the member
// that it replaces.
const reconcileEvery = time.Second

// reconcile applies each change of the membership to the data directory and both buses, until
// ctx ends.
func (j *Manager) reconcile(ctx context.Context, routes Routes) {
	for was := j.data.Roster(); ; {
		r := j.data.Roster()
		if slices.Contains(r.Removed, j.data.NodeID) {
			j.Fail(errors.Join(cluster.ErrRemoved, j.recordRemoval()))
			return
		}
		err := errors.Join(j.data.Persist(j.raft.State().Roster), j.peers.SetMembers(j.data.PeerAddresses(), r.Removed), routes.SetRoutes(j.data.Routes()))
		if err != nil && ctx.Err() == nil {
			j.Fail(fmt.Errorf("applying a membership change: %w", err))
			return
		}
		logChanges(j.Log, was, r)
		was = r
		for _, m := range j.data.Others() {
			select {
			case j.gate.unverified <- m.Id:
			case <-ctx.Done():
				return
			}
		}
		for same := true; same; {
			select {
			case <-ctx.Done():
				return
			case <-j.peers.Removed():
				j.Fail(errors.Join(cluster.ErrRemoved, j.recordRemoval()))
				return
			case <-j.data.Changed:
				same = false
			case <-time.After(wait.Aligned(reconcileEvery)):
				j.announceAddress(ctx)
				j.removeReplaced(ctx)
			}
		}
	}
}

func logChanges(log *slog.Logger, was, is *command.Roster) {
	// The leader raises the version one step at a time, also in a new cluster. Only the last step is logged.
	if was.Version < is.Version && is.Version == roster.Supported() {
		log.Info("the cluster uses the newest cluster version: older releases refuse this node's data", "cluster version", is.Version)
	}
	for _, m := range is.Members {
		switch before, name := roster.Find(was, m.Id), cluster.DisplayName(m); {
		case before == nil && !cluster.IsVoter(is, m.Id):
			log.Info("a node is joining the cluster", "member", name, "address", m.PeerAddress)
		case !cluster.IsVoter(was, m.Id) && cluster.IsVoter(is, m.Id):
			log.Info("a member became a voter", "member", name, "voters", len(is.Voters))
		case before.GetPeerAddress() != m.PeerAddress:
			log.Info("a member's address has changed", "member", name, "address", m.PeerAddress)
		}
	}
	for _, m := range was.Members {
		if roster.Find(is, m.Id) == nil {
			log.Info("a member was removed", "member", cluster.DisplayName(m), "voters", len(is.Voters))
		}
	}
}

// announceAddress updates this node's entry in the roster if its addresses have changed.
func (j *Manager) announceAddress(ctx context.Context) {
	is, at, leader := j.data.Find(j.data.NodeID), proto.CloneOf(j.self), j.raft.Role().Leader
	if j.data.Standby() {
		at.ClientAddress = "" // clients of every release would connect to a member that has a client address
	}
	moved := func(from, to string) bool { return to != "" && from != to }
	if j.data.Roster().Version == 0 || is == nil || leader == 0 || (!moved(is.PeerAddress, at.PeerAddress) &&
		!moved(is.RouteAddress, at.RouteAddress) && !moved(is.ClientAddress, at.ClientAddress)) {
		return
	}
	_, err := j.peers.MemberRequest(ctx, leader, api.SubjectMemberUpdate, &kvpb.MemberUpdateRequest{
		Id: at.Id, PeerAddress: at.PeerAddress, RouteAddress: at.RouteAddress, ClientAddress: at.ClientAddress,
	})
	if err != nil {
		j.Log.Warn("cannot announce this node's address to the other members; retrying", "error", err)
	}
}

// removeReplaced removes the member that this node replaces, once this node votes.
func (j *Manager) removeReplaced(ctx context.Context) {
	gone := j.data.Get().Replaces
	if gone == 0 || !cluster.IsVoter(j.data.Roster(), j.data.NodeID) {
		return
	}
	if j.data.Find(gone) != nil {
		if err := j.remove(ctx, gone); err != nil {
			j.Log.Warn("cannot remove the member that this node replaces; retrying", "member", j.data.NameOf(gone), "error", err)
			return
		}
	}
	if err := j.data.Update(func(m *roster.Membership) { m.Replaces = 0 }); err != nil {
		j.Fail(err)
	}
}
