package bootstrap

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// departTimeout, plus Timing.PeerSilence, is how long the leader may take to notice that a member
// with the joiner's name has stopped.
const departTimeout = 4 * time.Second

// joiner asks a cluster to admit a node that has no data.
type joiner struct {
	view        *cluster.View
	peers       *cluster.Peers
	replaces    string
	leaveOnStop bool
	standby     bool
	incarnation uint64
	began       time.Time
	heardAt     time.Time // when a member last answered; initially the same as began
	reminder    cluster.Reminder
}

// run returns once the node is a member. The result is the membership record to store in the data directory.
func (j *joiner) run(ctx context.Context) (roster.Membership, error) {
	j.began, j.heardAt = time.Now(), time.Now()
	for logged := j.began; ; wait.Sleep(ctx, cluster.HelloEvery) {
		m, err := j.step(ctx)
		switch kind := api.KindOf(err); {
		case ctx.Err() != nil:
			return m, fmt.Errorf("stopped before the node became a member: %w", context.Cause(ctx))
		case err == nil && m.State != "":
			return m, nil
		case err != nil && kind != api.KindUnavailable && kind != api.KindNoLeader && kind != api.KindTimeout:
			return m, fmt.Errorf("%s cannot join the cluster: %w", j.view.Name, err)
		case err != nil && time.Since(logged) >= cluster.WaitingNotice:
			logged = time.Now()
			j.view.Options.Log.Warn("waiting to join the cluster", "because", err)
		}
	}
}

// step makes one attempt to join. The State of the result is empty if more steps are needed.
func (j *joiner) step(ctx context.Context) (m roster.Membership, err error) {
	replies, err := j.hello(ctx)
	if err != nil {
		return m, err
	}
	r := j.view.Roster()
	switch mine, leader := roster.Named(r, j.view.Name), leaderOf(replies); {
	case len(replies) == 0:
		err = api.Errorf(api.KindUnavailable, "no member responds: %s", j.peers.Missing(replies))
	case r.Version == 0 && leader != 0 && roster.Named(r, j.replaces) != nil:
		// The replaced member may never return, so the version upgrade must not wait for it.
		_, err = j.peers.MemberRequest(ctx, leader, api.SubjectMemberRemove, &kvpb.MemberRemoveRequest{Name: j.replaces})
	case r.Version == 0:
		err = api.Errorf(api.KindUnavailable, "the cluster cannot add members yet: all its nodes must be running and upgraded; if one is gone for good, remove it with `kvorum member remove`")
	case mine != nil && mine.Incarnation == j.incarnation:
		j.view.NodeID, m = mine.Id, roster.Membership{Incarnation: j.incarnation, State: roster.StateMember}
	case leader == 0:
		j.reminder.Observe(j.view.Options.Log, time.Now(), cluster.NoLeaderAdvice(r, replies))
		err = api.Errorf(api.KindNoLeader, "no leader is known")
	case mine == nil:
		me := j.view.Self(j.incarnation)
		if j.standby {
			if reservedForVoter(r, me.PeerAddress) {
				return m, fmt.Errorf("--standby: %s is reserved for a voter: remove that entry with `kvorum member remove`", me.PeerAddress)
			}
			me.ClientAddress = "" // clients of every release would connect to a member that has a client address
		}
		_, err = j.peers.MemberRequest(ctx, leader, api.SubjectMemberAdd, &kvpb.MemberAddRequest{
			Name: me.Name, Incarnation: me.Incarnation, PeerAddress: me.PeerAddress, RouteAddress: me.RouteAddress, ClientAddress: me.ClientAddress,
			StaysLearner: j.standby || j.leaveOnStop, // a node with leaveOnStop requests its own promotion: see package membership
		})
		if api.KindOf(err) == api.KindUnavailable && len(replies) < len(r.Members) {
			err = fmt.Errorf("%w; start these members, or remove them with `kvorum member remove`: %s", err, j.peers.Missing(replies))
		}
	case j.standby && isFounder(mine.Id, mine.Name):
		err = errStandbyFounder
	default:
		return j.takeOver(ctx, leader, mine)
	}
	return m, err
}

// takeOver replaces a stopped member that has the same name as this node. The rules for a lost disk apply, so the member keeps
// its id, its role and its alarm. There is one exception: a learner without an alarm that would get the same role again is
// removed and added again, because that needs no election.
func (j *joiner) takeOver(ctx context.Context, leader uint64, mine *command.Member) (m roster.Membership, err error) {
	now, err := j.peers.MemberRequest(ctx, leader, api.SubjectMemberList, &kvpb.MemberListRequest{})
	if err != nil {
		return m, err
	}
	if slices.ContainsFunc(now.Members, func(o *kvpb.Member) bool { return o.Id == mine.Id && o.Reachable }) {
		return m, j.nameInUse()
	}
	r := j.view.Roster()
	sameRole := !mine.StaysLearner || (j.standby && roster.IsStandby(r, mine.Id)) // whether adding it again would give it the same role
	if !cluster.IsVoter(r, mine.Id) && sameRole && !slices.Contains(r.Alarms, mine.Id) {
		_, err = j.peers.MemberRequest(ctx, leader, api.SubjectMemberRemove, &kvpb.MemberRemoveRequest{Id: mine.Id})
		return m, err
	}
	d, err := j.awaitElection(ctx, roster.Self{ID: mine.Id, Incarnation: j.incarnation, Roster: r})
	if err == nil && d.Outcome == roster.Begin {
		j.view.NodeID, m = mine.Id, d.Membership
		m.Reason = cluster.ReasonEmpty
	}
	return m, err
}

// hello returns the replies of the members, or a final error once all have been silent for contactTimeout.
func (j *joiner) hello(ctx context.Context) (map[uint64]roster.HelloReply, error) {
	replies := j.peers.Hello(ctx, roster.Hello{Node: j.view.NodeID, Incarnation: j.incarnation})
	if len(replies) > 0 {
		j.heardAt = time.Now()
	} else if time.Since(j.heardAt) > contactTimeout {
		return nil, fmt.Errorf("no member responds: %s", j.peers.Missing(replies))
	}
	return replies, nil
}

// awaitElection waits until the other members have elected a leader without this node, and returns the decision on taking over
// the member. It fails if all of them stop responding.
func (j *joiner) awaitElection(ctx context.Context, self roster.Self) (roster.JoinDecision, error) {
	return j.peers.Decide(ctx, self, func(_ roster.JoinDecision, missing string) error {
		j.view.Options.Log.Warn("this node's data directory is empty, but it had data before: waiting for the others to elect a leader without it (unavailable: " + missing + ")")
		_, err := j.hello(ctx)
		return err
	})
}

// nameInUse returns the error for the case that a reachable member has the joiner's name. The error is retryable until the leader
// has had enough time to notice that the member has stopped, and final after that.
func (j *joiner) nameInUse() error {
	kind := api.KindUnavailable
	if time.Since(j.began) > departTimeout+j.view.Options.Timing.PeerSilence() {
		kind = api.KindBadRequest
	}
	return api.Errorf(kind, "a member with this name is running: choose another --name")
}

// leaderOf returns the leader with the highest term among the replies, or 0.
func leaderOf(replies map[uint64]roster.HelloReply) (leader uint64) {
	for id, r := range replies {
		if r.Leading && r.Term > replies[leader].Term {
			leader = id
		}
	}
	return leader
}
