package node

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/auth"
	"github.com/kvorum/kvorum/libs/core/mvcc"
)

// barrierTimeout bounds how long an unresponsive member delays events after authentication
// is enabled.
const barrierTimeout = 3 * time.Second

// authBarrier withholds events from the fan-outs while connections that have lost the right
// to them are still open.
//
// Most changes of users are acknowledged after those connections are closed. Enabling
// authentication cannot be, because the reply travels on one of them. But only a node that
// has applied the change has later events, so each node keeps them back until all members
// have closed their anonymous connections.
type authBarrier struct {
	enforced atomic.Uint64 // the authEpoch that this node's connections comply with
	waiting  atomic.Int32  // for other members; raised before enforced
}

// authEpoch orders the states of users and roles. The auth revision alone does not: as in
// etcd, every change raises it except enabling authentication.
func authEpoch(s *auth.State) uint64 {
	if s.Settings.Enabled {
		return 2*s.Settings.Revision + 1
	}
	return 2 * s.Settings.Revision
}

// pass blocks until the events in p may be published, or ctx ends.
func (b *authBarrier) pass(ctx context.Context, p *mvcc.Published) bool {
	open := func() bool {
		return p.Judge == nil || b.enforced.Load() >= authEpoch(p.Auth) && b.waiting.Load() == 0
	}
	if open() {
		return true
	}
	until(ctx, open)
	return ctx.Err() == nil
}

// awaitEnforced returns when the other members have closed the connections that an
// authEpoch forbids, or after barrierTimeout.
func (n *Node) awaitEnforced(ctx context.Context, epoch uint64) {
	ctx, cancel := context.WithTimeout(ctx, barrierTimeout)
	defer cancel()
	body, err := json.Marshal(appliedMessage{Index: n.published().Index, Enforced: epoch})
	if err != nil {
		panic(err) // numbers
	}
	var wg sync.WaitGroup
	for _, m := range n.seat.others() {
		wg.Go(func() {
			_, err := n.peers.Forward(ctx, m.Id, subjectApplied, nil, body)
			if errors.Is(err, context.DeadlineExceeded) {
				n.log.Warn("authentication is enabled, but a member may still have anonymous connections", "member", nameOf(m))
			}
		})
	}
	wg.Wait()
}

// answerEnforced answers awaitEnforced.
func (n *Node) answerEnforced(m *nats.Msg, epoch uint64) {
	ctx, cancel := context.WithTimeout(n.ctx, barrierTimeout)
	defer cancel()
	until(ctx, func() bool { return n.logins.barrier.enforced.Load() >= epoch })
	if ctx.Err() == nil {
		_ = m.Respond(nil) // the asker times out
	}
}

// checkReplyPrivate rejects credentials on an anonymous connection once authentication is
// enabled. Anonymous clients share an account, so any of them could read the reply.
func (n *Node) checkReplyPrivate(r *request) error {
	_, login := r.parsed.Ask.(*kvpb.LoginRequest)
	if r.from == auth.Anonymous && (login || r.parsed.Principal != auth.Anonymous) && n.published().Judge != nil {
		return api.Errorf(api.KindUnavailable, "authentication has just been enabled and this connection is about to close: retry after reconnecting")
	}
	return nil
}
