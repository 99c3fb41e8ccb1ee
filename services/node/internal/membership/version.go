package membership

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	rules "github.com/kvorum/kvorum/internal/core/joining"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

const (
	// upgradeEvery is how often the leader checks whether all members support a newer cluster version.
	upgradeEvery = 200 * time.Millisecond
	// upgradeStep is the pause between two raises of the cluster version, and before the first raise in a new cluster. It is
	// short because the earliest cluster versions record no timestamps for revisions.
	upgradeStep = 20 * time.Millisecond
	// upgradeNoticeEvery is how often the leader logs the members for which it waits.
	upgradeNoticeEvery = 10 * time.Minute
)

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
		if role.Serving {
			if ready, missing := j.agreed(ctx); ready != nil {
				pause = upgradeStep
				j.raft.ChangeMembers(&command.Change{Change: &command.Change_Found{Found: ready}}) // one version at a time
			} else if time.Now().After(noticeAt) && ctx.Err() == nil {
				noticeAt = time.Now().Add(upgradeNoticeEvery)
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
	current, hello := j.data.Roster(), rules.Hello{Node: j.data.NodeID, Incarnation: j.data.Get().Incarnation, Version: roster.Supported()}
	found := &command.Roster{Version: roster.Supported(), Members: []*command.Member{j.self}, Voters: current.Voters}
	for id, r := range j.peers.Broadcast[rules.Reply](ctx, cluster.SubjectHello, hello) {
		if r.Version >= roster.Supported() && r.State == rules.StateMember && r.Self.GetId() == id {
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
