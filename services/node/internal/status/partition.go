package status

import (
	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

// Partitioned reports whether the node has no usable leader while other nodes may have one.
func (s *Reporter) Partitioned() bool { return s.partitioned.Load() }

func (s *Reporter) partitionView() partitionView {
	role, roster := s.Raft.Role(), s.Data.Roster()
	routed := func(node string) bool { return s.Clients.Interest(api.SubjectStatus + "." + node) }
	v := partitionView{Leader: role.Serving || (role.Leader != 0 && !role.Leading), Voter: cluster.IsVoter(roster, s.Data.NodeID)}
	v.Routed = v.Leader && routed(s.Data.NameOf(role.Leader))
	for _, m := range roster.Members {
		if m.Id == s.Data.NodeID || !cluster.IsVoter(roster, m.Id) {
			continue
		}
		v.Peers = append(v.Peers, partitionPeer{
			Reachable: s.Peers.Reachable(m.Id),
			Routed:    routed(m.Name),
			// A refused connection alone does not prove that the peer has stopped, because a firewall may refuse connections too.
			// But behind a new firewall rule, an existing route stays open for seconds, whereas a stopped process closes its
			// routes.
			Stopped: func() bool { return !routed(m.Name) && peerRefuses(s.ctx, m.PeerAddress, m.ClientAddress) },
		})
	}
	return v
}
