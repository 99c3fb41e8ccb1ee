package authn

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/auth"
	"github.com/kvorum/kvorum/internal/core/mvcc"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// appliedMessage asks another node whether it has applied the log entry at Index. The reply is of the same type, and has that
// node's applied index.
type appliedMessage struct {
	Index uint64 `json:"index"`
	// Enforced, if not 0, asks whether the node enforces this authEpoch instead: see awaitMembers.
	Enforced uint64 `json:"enforced,omitempty"`
}

// authEpoch returns a number that orders the states of users and roles. The auth revision alone does not order them: as in etcd,
// every change raises the auth revision, except enabling authentication.
func authEpoch(s *auth.State) uint64 {
	if s.Settings.Enabled {
		return 2*s.Settings.Revision + 1
	}
	return 2 * s.Settings.Revision
}

// AwaitBarrier blocks until the events in p may be sent to the fan-outs. It returns false if ctx ends first.
//
// Most changes of users are acknowledged only after the affected connections are closed. That is impossible for enabling
// authentication, because the reply travels on one of those connections. Instead, this barrier keeps later events from anonymous
// subscribers. Only a node that has applied the change has later events, and that node withholds them until all members have
// closed their anonymous connections.
func (e *Enforcer) AwaitBarrier(ctx context.Context, p *mvcc.Published) bool {
	return wait.Until(ctx, func() bool {
		return p.Judge == nil || (e.enforced.Load() >= authEpoch(p.Auth) && e.waiting.Load() == 0)
	})
}

// awaitMembers returns when the other members have closed the connections that the users and roles of an authEpoch forbid. It
// gives up on an unreachable member after Timing.AuthBarrier, and on a slow member after the timeout of a request.
func (e *Enforcer) awaitMembers(ctx context.Context, epoch uint64) {
	scale := e.view.Options.Timing
	ask := appliedMessage{Index: e.raft.State().Index, Enforced: epoch}
	var wg sync.WaitGroup
	for _, m := range e.view.Others() {
		wg.Go(func() {
			call, cancel := context.WithTimeout(ctx, scale.Request())
			defer cancel()
			giveUp := time.AfterFunc(scale.AuthBarrier(), func() {
				if !e.peers.Reachable(m.Id) {
					cancel()
				}
			})
			defer giveUp.Stop()
			_, err := e.peers.Call[appliedMessage](call, m.Id, cluster.SubjectApplied, ask)
			if err != nil && call.Err() != nil && ctx.Err() == nil {
				e.view.Options.Log.Warn("authentication is enabled, but a member may still have anonymous connections", "member", cluster.DisplayName(m))
			}
		})
	}
	wg.Wait()
}

// Lagging returns the names of the members that do not confirm, within a timeout, that they enforce this node's current users and
// roles.
func (e *Enforcer) Lagging(ctx context.Context) (names []string) {
	index := e.raft.State().Index
	replies := e.peers.Broadcast[appliedMessage](ctx, cluster.SubjectApplied, appliedMessage{Index: index})
	ctx, cancel := context.WithTimeout(ctx, e.view.Options.Timing.PeerCall())
	defer cancel()
	if !wait.Until(ctx, e.current) {
		names = append(names, e.view.Name)
	}
	for _, m := range e.view.Others() {
		if replies[m.Id].Index < index {
			names = append(names, cluster.DisplayName(m))
		}
	}
	slices.Sort(names)
	return names
}

// AnswerApplied answers another member's awaitMembers or Lagging. It blocks.
func (e *Enforcer) AnswerApplied(ctx context.Context, m *nats.Msg) {
	var q appliedMessage
	if json.Unmarshal(m.Data, &q) != nil {
		return
	}
	timeout, done := e.view.Options.Timing.PeerCall(), func() bool { return e.raft.State().Index >= q.Index && e.current() }
	if q.Enforced != 0 {
		timeout, done = e.view.Options.Timing.Request(), func() bool { return e.enforced.Load() >= q.Enforced }
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if wait.Until(ctx, done) { // otherwise the caller times out
		cluster.Respond(m, appliedMessage{Index: e.raft.State().Index})
	}
}
