package membership

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

const (
	// upgradeEvery is how often the leader checks whether all members support a newer cluster version.
	upgradeEvery = 200 * time.Millisecond
	// upgradeStep is the pause between two raises of the cluster version, and before the first raise in a new cluster. It is
	// short because a new cluster serves no client until then.
	upgradeStep = 20 * time.Millisecond
	// upgradeNoticeEvery is how often the leader logs the members for which it waits.
	upgradeNoticeEvery = 10 * time.Minute
)

// errFounding has the kind no_leader, because clients and relays wait for a moment after that error.
var errFounding = api.Errorf(api.KindNoLeader, "a new cluster serves clients once all of its initial members have started: start them with this release, or remove one that is lost with `kvorum member remove`")

// CheckVersion returns an error while the cluster version is too low for this node to serve its clients. The code outside the state
// machine assumes roster.OldestServed. A new cluster also waits for the later versions, so that its first requests do not meet the
// faults that those have fixed.
func (j *Manager) CheckVersion() *api.Error {
	p := j.raft.State()
	switch version := max(p.Roster.GetVersion(), j.data.Roster().GetVersion()); { // the state may lag
	case j.founding && p.Revision <= 1 && version < roster.Supported():
		return errFounding
	case version < roster.OldestServed:
		return api.Errorf(api.KindUnavailable, "the cluster has version %d, and this release serves clients only from version %d: stop all members and start them with this release, "+
			"or remove those that are lost; or return this node to its previous release, and upgrade to 0.10.0 first", version, roster.OldestServed)
	}
	return nil
}

// upgradeVersion raises the cluster version as soon as every member supports it. Until then,
// members can be downgraded.
func (j *Manager) upgradeVersion(ctx context.Context) {
	noticeAt := time.Now().Add(cluster.WaitingNotice)
	for pause := upgradeStep; j.raft.State().Roster.GetVersion() < roster.Supported() && wait.Sleep(ctx, pause); {
		role := j.raft.Role()
		pause = upgradeEvery
		if !role.Serving && (role.Leading || role.Leader == 0) && j.raft.State().Revision == 1 {
			pause = upgradeStep
		}
		due := time.Now().After(noticeAt) && ctx.Err() == nil
		if due && role.Leader != 0 {
			noticeAt = time.Now().Add(upgradeNoticeEvery)
			if err := j.CheckVersion(); err != nil {
				j.Log.Warn("not serving clients", "reason", err.Message)
			}
		}
		if role.Serving {
			if ready, missing := j.agreed(ctx); ready != nil {
				pause = upgradeStep
				j.raft.ChangeMembers(&command.Change{Change: &command.Change_Found{Found: ready}}) // one version at a time
			} else if due {
				if j.raft.State().Roster.GetVersion() == 0 {
					j.Log.Warn("these initial members run an earlier release, or do not answer: start them with this release; "+
						"until then the nodes do not learn each other's route addresses, and stay without routes unless they have --routes", "members", strings.Join(missing, ","))
				} else {
					j.Log.Info("the cluster version rises when these members are reachable, upgraded and caught up, or removed", "members", strings.Join(missing, ","))
				}
			}
		}
	}
}

// agreed returns a roster of all members if they all support the newest cluster version. Otherwise it returns nil, and the names
// of the members that are unreachable or too old. It does not wait for a member whose removal was requested.
func (j *Manager) agreed(ctx context.Context) (ready *command.Roster, missing []string) {
	current, hello := j.data.Roster(), roster.Hello{Node: j.data.NodeID, Incarnation: j.data.Get().Incarnation, Version: roster.Supported()}
	found := &command.Roster{Version: roster.Supported(), Members: []*command.Member{j.self}, Voters: current.Voters}
	for id, r := range j.peers.Broadcast[roster.HelloReply](ctx, cluster.SubjectHello, hello) {
		if r.Version >= roster.Supported() && r.State == roster.StateMember && r.Self.GetId() == id {
			found.Members = append(found.Members, r.Self)
		}
	}
	if gone := j.data.Find(j.unwanted.Load()); gone != nil && !slices.ContainsFunc(found.Members, func(m *command.Member) bool { return m.Id == gone.Id }) {
		found.Members = append(found.Members, gone)
	}
	if len(found.Members) < len(current.Members) {
		for _, m := range current.Members {
			if roster.Find(found, m.Id) == nil {
				missing = append(missing, cluster.DisplayName(m))
			}
		}
		return nil, missing
	}
	slices.SortFunc(found.Members, roster.ByID)
	return found, nil
}
