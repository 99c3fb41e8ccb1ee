package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/core/command"
	"github.com/kvorum/kvorum/internal/core/roster"
)

// This file recognises the situations from which nodes cannot recover on their own. For each, it builds a log message with
// the commands that an operator can run to resolve it.

// lostMajorityAdvice returns advice for a node without data if so many voters have lost their data that the others cannot elect a
// leader. Otherwise it returns "". A member that does not reply is assumed to still have its data.
func lostMajorityAdvice(r *command.Roster, self uint64, replies map[uint64]roster.HelloReply) string {
	var lost []string
	for _, m := range r.GetMembers() {
		reply, answered := replies[m.Id]
		if slices.Contains(r.Voters, m.Id) && (m.Id == self || (answered && (reply.State == "" || reply.State == roster.StateDamaged))) {
			lost = append(lost, m.Name)
		}
	}
	steps := restoreSteps(r, replies)
	if voters := len(r.GetVoters()); steps == "" || voters-len(lost) > voters/2 {
		return ""
	}
	return fmt.Sprintf("the cluster cannot recover on its own: %s lost their data. Unless their disks can be brought back, %s", strings.Join(lost, " and "), steps)
}

// NoLeaderAdvice returns advice for a node that waits to rejoin a cluster without a leader, and cannot
// tell what happened to the members that are silent.
func NoLeaderAdvice(r *command.Roster, replies map[uint64]roster.HelloReply) string {
	steps := restoreSteps(r, replies)
	if steps == "" {
		return ""
	}
	return "the cluster has no leader: start the members that are down. Only if a majority has lost its data permanently, " + steps
}

// restoreSteps returns the instructions for a restore from a member that still has data, or "" if no such member has replied.
func restoreSteps(r *command.Roster, replies map[uint64]roster.HelloReply) string {
	for _, m := range r.GetMembers() {
		if reply := replies[m.Id]; reply.State == roster.StateMember {
			server := cmp.Or(reply.Self.GetClientAddress(), m.ClientAddress, "HOST:PORT")
			return fmt.Sprintf("save what %s has: `kvorum snapshot save --serializable left.backup --server %s --secret-file FILE`. "+
				"Then stop all nodes, move their data directories aside, run `kvorum-node restore left.backup` on the first node in --peers "+
				"with that node's --config (or --name, --data-dir, --peers and --cluster-token), and start all nodes", m.Name, server)
		}
	}
	return ""
}

// movedAdvice returns advice for a node that reaches no other member.
func movedAdvice(r *command.Roster) string {
	var peers []string
	for _, m := range r.GetMembers() {
		if m.Name != "" && !roster.IsStandby(r, m.Id) { // a standby refuses to start if it is in --peers
			peers = append(peers, m.Name+"=HOST:PORT")
		}
	}
	slices.Sort(peers)
	return "no other member is reachable: start those that are down. If their addresses have changed, restart every node with the new ones: " +
		"`kvorum-node ... --peers " + strings.Join(peers, ",") + "`, or on a node that has joined, their client URLs in --join. " +
		"See docs/operate/addresses.md"
}
