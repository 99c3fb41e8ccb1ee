package node

import (
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/core/command"
	"github.com/kvorum/kvorum/libs/core/replica"
	"github.com/kvorum/kvorum/libs/natsbus"
	"github.com/kvorum/kvorum/services/node/wire"
)

// serveStatus answers at once, with or without a quorum.
func (n *Node) serveStatus(m *nats.Msg) {
	from, subject := natsbus.Sender(m.Subject)
	m.Subject = subject
	req := n.newRequest(m, wire.Status.Name)
	parsed, err := wire.Status.Parse(m, from)
	if err != nil {
		req.fail(err)
		return
	}
	n.box.call(func(r *replica.Replica) {
		resp := n.status(r)
		go func() {
			resp.OpenListeners = n.openListeners() // takes the NATS server's lock
			a, err := parsed.Answer(resp, resp.Revision)
			if err != nil {
				req.fail(err)
				return
			}
			req.reply(a)
		}()
	})
}

// status is gathered on the consensus goroutine.
func (n *Node) status(r *replica.Replica) *kvpb.StatusResponse {
	role, p, log := n.consensus.role.Load(), n.published(), n.store.Log()
	first, _ := log.FirstIndex()
	last, _ := log.LastIndex()
	resp := &kvpb.StatusResponse{
		Node:            n.cfg.Name,
		NodeId:          n.id,
		ClusterId:       n.seat.ClusterID,
		Version:         n.cfg.Version,
		Term:            role.Term,
		RaftIndex:       last,
		CommitIndex:     r.Commit(),
		AppliedIndex:    p.Index,
		CheckpointIndex: log.Checkpoint(),
		FirstIndex:      first,
		Revision:        p.Revision,
		Compacted:       p.Compacted,
		Digest:          hex.EncodeToString(p.Digest[:]),
		LogBytes:        log.Bytes(),
		StateBytes:      n.store.State().Bytes(),
		FreeBytes:       n.freeBytes.Load(),
		QuotaBytes:      n.cfg.QuotaBytes,
		SlowClients:     n.clients.SlowClients(),
		LocksWaiting:    uint64(n.locks.count.Load()),
		EtcdUrls:        n.etcd,
		Alarms:          n.alarms(role),
	}
	resp.Ready = readiness(resp.Alarms) == nil
	resp.State = api.StateWhole
	if n.joining.replaced() {
		resp.State, resp.StateReason = api.StateRebuilding, n.joining.membership().Reason
	}
	resp.Members = members(n.seat, n.seat.roster(), role.Leader, n.peers)
	for _, m := range resp.Members {
		if m.Leader {
			resp.Leader = m.Name
		}
	}
	return resp
}

// members are all nodes as this one sees them.
func members(s *seat, r *command.Roster, leader uint64, peers *natsbus.PeerBus) (all []*kvpb.Member) {
	for _, m := range r.Members {
		all = append(all, &kvpb.Member{
			Name: m.Name, Id: m.Id, PeerAddress: m.PeerAddress, RouteAddress: m.RouteAddress, ClientAddress: m.ClientAddress,
			Leader:    m.Id == leader,
			Learner:   !isVoter(r, m.Id),
			Reachable: m.Id == s.NodeID || peers.Reachable(m.Id),
			Trouble:   peers.Trouble(m.Id),
		})
	}
	slices.SortFunc(all, func(a, b *kvpb.Member) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// alarms are the kinds of errors that clients of this node meet now.
func (n *Node) alarms(role *replica.Role) (kinds []string) {
	if role.Leader == 0 || role.Leading && !role.Serving {
		kinds = append(kinds, string(api.KindNoLeader))
	}
	if n.joining.replaced() || n.behind.Load() {
		kinds = append(kinds, string(api.KindUnavailable))
	}
	if n.lowSpace.Load() || n.quota.over.Load() {
		kinds = append(kinds, string(api.KindNoSpace))
	}
	return kinds
}

// readiness is the one rule for the status, /readyz and systemd: nil if a node with these alarms
// serves linearizable requests. Lack of space does not count, because whoever wants to make room
// must reach the node.
func readiness(alarms []string) error {
	switch {
	case slices.Contains(alarms, string(api.KindNoLeader)):
		return errors.New("no leader is known")
	case slices.Contains(alarms, string(api.KindUnavailable)):
		return errors.New("it has not caught up with the others")
	}
	return nil
}

func (n *Node) readiness() error { return readiness(n.alarms(n.consensus.role.Load())) }
