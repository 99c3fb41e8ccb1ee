package bootstrap

import (
	"errors"
	"slices"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/svc"
	"github.com/kvorum/kvorum/services/node/internal/cluster"
)

var errStandbyFounder = svc.Final(errors.New("--standby: this node is one of the cluster's initial members, which vote: remove the setting, or join with another --name and an empty --data-dir"))

// isFounder reports whether a member is one of the initial members. Only their ids are derived from their names.
func isFounder(id uint64, name string) bool { return id == cluster.Peer{Name: name}.ID() }

// checkStandby checks --standby on a node that is already a member. The roster decides a member's role, so the flag cannot change
// it.
func checkStandby(v *cluster.View) error {
	switch {
	case isFounder(v.NodeID, v.Name):
		return errStandbyFounder
	case cluster.IsVoter(v.Roster(), v.NodeID):
		v.Options.Log.Warn("--standby has no effect, because this member is a voter: remove the setting")
	case !v.Standby():
		v.Options.Log.Warn("--standby has no effect, because this member has joined without it: remove the member, and start it with an empty --data-dir")
	}
	return nil
}

// reservedForVoter reports whether the roster has an unnamed entry with this peer address that is promoted to voter
// automatically. A node that joins at the address would take that entry.
func reservedForVoter(r *command.Roster, address string) bool {
	return slices.ContainsFunc(r.Members, func(m *command.Member) bool { return m.Name == "" && m.PeerAddress == address && !m.StaysLearner })
}
