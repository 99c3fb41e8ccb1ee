package server

import (
	"context"

	"github.com/kvorum/kvorum/internal/flow/wait"
	"github.com/kvorum/kvorum/libs/core/member"
	"github.com/kvorum/kvorum/services/node/internal/partition"
)

// OfferToLead keeps Raft informed whether this node is fit to lead, and withdraws the offer when ctx
// ends. It is for nodes with a leader priority.
func (s *Server) OfferToLead(ctx context.Context) {
	report := func(reaches int) { s.Raft.Do(func(m *member.Member) { m.Replica.SetFitness(reaches) }) }
	defer report(0)
	for range wait.Every(ctx, partition.Tick) {
		report(s.fitness())
	}
}

// fitness returns the number of voters that this node reaches, itself included. It returns 0 if the
// node has an alarm, or if requests cannot pass between it and the leader.
func (s *Server) fitness() int {
	view := s.partitionView()
	if len(s.Alarms()) > 0 || !view.Routed {
		return 0
	}
	reaches := 1
	for _, peer := range view.Peers {
		if peer.Reachable {
			reaches++
		}
	}
	return reaches
}
