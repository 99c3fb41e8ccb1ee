package membership

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/internal/core/member"
	"github.com/kvorum/kvorum/internal/core/roster"
	"github.com/kvorum/kvorum/libs/shared/wait"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// Handshakes detect that a node's data was replaced by an older copy. Each node regularly appends a random number (a link) to a
// chain in its data directory, and its peers remember the newest link. A data directory that lacks that link is an older copy.
const (
	// linkEvery is how often the node appends a random number to the chain in its data directory. A rollback to a copy that is
	// older than this is detected.
	linkEvery = 5 * time.Minute
	// handshakeRetry is the delay after a failed handshake.
	handshakeRetry = 20 * time.Millisecond
)

// runHandshakes regularly extends the chain of random numbers by which peers detect a rollback of this node's data, and sends the
// chain to all peers, until ctx ends.
func (j *Manager) runHandshakes(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	ticker := time.NewTicker(linkEvery)
	defer ticker.Stop()
	running := map[uint64]bool{j.data.NodeID: true}
	for j.extendChain(); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			j.extendChain()
		case id := <-j.gate.unverified:
			if !running[id] {
				running[id] = true
				wg.Go(func() { j.keepVerified(ctx, id) })
			}
		}
	}
}

func (j *Manager) extendChain() {
	err := j.data.Store.SetLineage(func(l roster.Lineage) (roster.Lineage, bool) {
		l.Chain = l.Chain.Extend(j.data.Get().Incarnation, cluster.NewIncarnation)
		return l, true
	})
	if err != nil && !cluster.FailOnStorageError(err, j.Fail) {
		j.Log.Warn("cannot record this node's lineage: a rollback of its data may go undetected", "error", err)
	}
}

// keepVerified repeats the handshake with one peer until it succeeds. It makes a new handshake whenever this node has extended
// its chain (see extendChain), and whenever that peer leads in a new term.
func (j *Manager) keepVerified(ctx context.Context, id uint64) {
	// link is the number of the chain's newest link at the last handshake. term is the term of the last handshake at which the
	// peer was the leader.
	var link, term uint64
	verified := false
	for ctx.Err() == nil && !slices.Contains(j.data.Roster().Removed, id) {
		delay, role := wait.Tick, j.raft.Role()
		leads := role.Leader == id && role.Term != term
		if number := j.data.Store.Lineage().Chain.Number; !verified || leads || number != link {
			r, err := j.handshake(ctx, id)
			if err != nil || (leads && r.Committed == 0) {
				delay = handshakeRetry
			}
			if err == nil {
				verified, link = true, number
				if r.Committed > 0 {
					term = r.Term
				}
			}
		}
		wait.Idle(ctx, delay)
	}
}

// handshake sends this node's chain of random numbers (rules.Lineage) to a peer. It stops this node if the reply shows that the
// node's data is an older copy, or has entries that the cluster has lost. It fails without stopping the node if the peer belongs
// to another cluster.
func (j *Manager) handshake(ctx context.Context, id uint64) (r roster.HelloReply, err error) {
	st, applied := j.data.Store, j.raft.State().Index
	hard, _, err := st.Log().InitialState()
	if err != nil {
		return r, err
	}
	applied = max(applied, hard.GetCommit())        // committed entries will soon be applied
	term := max(hard.GetTerm(), j.raft.Role().Term) // must be read after the index
	ctx, cancel := context.WithTimeout(ctx, j.peers.CallTimeout(id))
	defer cancel()
	hello := roster.Hello{Node: j.data.NodeID, Incarnation: j.data.Get().Incarnation, Chain: new(st.Lineage().Chain), UID: j.raft.State().Roster.GetUid()}
	switch r, err = j.peers.Call[roster.HelloReply](ctx, id, cluster.SubjectHello, hello); {
	case err != nil:
		return r, err
	case hello.OtherCluster(r): // the bus is about to close that route
		return r, cluster.ErrOtherCluster
	case st.Lineage().Chain.Outdated(r.Heard):
		err = fmt.Errorf("%w: %s has heard of newer data; if all nodes were put back together, from copies that were made while they ran, stop them and remove the files LINEAGE and DAMAGED of each", cluster.ErrRolledBack, j.data.NameOf(id))
	case r.Forgotten(applied, term):
		err = fmt.Errorf("%w: it has applied entry %d, and %s leads with %d", cluster.ErrForgotten, applied, j.data.NameOf(id), r.Committed)
	default:
		j.gate.verified.Store(id, true)
		return r, nil
	}
	j.Fail(err)
	return r, err
}

// answerHandshake stores the chain of random numbers that a peer has sent, and replies with what this node had heard of that
// peer's chain before.
func (j *Manager) answerHandshake(m *nats.Msg, h roster.Hello, reply roster.HelloReply) {
	reply.Heard = j.data.Store.Lineage().Heard[h.Node]
	err := j.data.Store.SetLineage(func(l roster.Lineage) (roster.Lineage, bool) { return l.Hear(h.Node, *h.Chain) })
	if err != nil && !cluster.FailOnStorageError(err, j.Fail) {
		j.Log.Warn("cannot record another node's lineage: a rollback of its data may go undetected", "member", j.data.NameOf(h.Node), "error", err)
	}
	if !reply.Leading {
		cluster.Respond(m, reply)
		return
	}
	j.raft.Do(func(on *member.Member) {
		if role := on.Role(); role.Serving {
			reply.Term, reply.Committed = role.Term, on.Replica.Commit()
		}
		cluster.Respond(m, reply)
	})
}
