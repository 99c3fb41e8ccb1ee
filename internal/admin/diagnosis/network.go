package diagnosis

import (
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// Trouble is a problem that some nodes report about their connection to a member.
type Trouble struct {
	Member, Cause string
	Observers     []string
	Reachable     bool // the observers reach the member, so the problem is a clock difference
}

// Troubles returns each member's troubles once, however many nodes report them.
func Troubles(all []client.NodeStatus) (troubles []Trouble) {
	for _, n := range all {
		for _, m := range n.Status.GetMembers() {
			if m.GetTrouble() == "" {
				continue
			}
			i := slices.IndexFunc(troubles, func(t Trouble) bool { return t.Member == m.GetName() && t.Cause == m.GetTrouble() })
			if i < 0 {
				i, troubles = len(troubles), append(troubles, Trouble{Member: m.GetName(), Cause: m.GetTrouble(), Reachable: m.GetReachable()})
			}
			troubles[i].Observers = append(troubles[i].Observers, n.Status.GetNode())
		}
	}
	return troubles
}

// brokenLinks reports the troubles of the members that answer. silentMembers reports those of the other members.
func brokenLinks(e *Evidence) (all []Finding) {
	for _, t := range Troubles(e.Members) {
		f := Finding{Detail: fmt.Sprintf("As seen from %s: %s.", list(t.Observers), t.Cause)}
		switch {
		case !e.answers(t.Member):
			continue
		case t.Reachable:
			f.Level, f.Summary = Warning, fmt.Sprintf("the clock of %s differs from that of %s", t.Member, list(t.Observers))
			f.Runbook = "status.md#findings"
		default:
			f.Level, f.Summary = Degraded, fmt.Sprintf("%s cannot reach %s", list(t.Observers), t.Member)
			f.Detail += " Check the network to its peer address, which `kvorum member list` shows."
			f.Runbook = "troubleshooting.md#a-node-does-not-serve"
		}
		all = append(all, f)
	}
	return all
}

// deadAddresses reports the addresses to which no node can connect. Such an address can go unnoticed for a long time, because
// either of two nodes can open the connection between them.
func deadAddresses(e *Evidence) (all []Finding) {
	for _, n := range e.Members {
		name := n.Member.GetName()
		var dead []string
		var first *kvpb.AddressProbe
		for _, kind := range []string{"peer", "route", "client"} {
			if p := e.failedProbe(name, kind); p != nil {
				dead = append(dead, kind+" address "+p.GetAddress())
				if first == nil {
					first = p
				}
			}
		}
		if first != nil {
			all = append(all, Finding{
				Level:   Degraded,
				Summary: fmt.Sprintf("nothing answers at %s's %s", name, list(dead)),
				Detail: fmt.Sprintf("The node runs, but no member can connect to %s: %s. Check the firewall, and the node's --advertise, --peers and listen addresses.",
					first.GetAddress(), first.GetError()),
				Runbook: "status.md#an-address-does-not-answer",
			})
		}
	}
	return all
}

// failedProbe returns a failed attempt to connect to a member's address of the given kind, or nil if another attempt succeeded.
//
// A firewall may close the client port to other nodes, so for that port the member's attempt to connect to itself must have
// failed too. The peer and route ports exist for the other nodes, so for those ports only the other nodes' attempts count.
func (e *Evidence) failedProbe(member, kind string) (failed *kvpb.AddressProbe) {
	ownFailed := false
	for _, st := range e.answering() {
		own := st.GetNode() == member
		for _, p := range st.GetDiagnostics().GetAddresses() {
			switch {
			case p.GetMember() != member || p.GetKind() != kind || (own && kind != "client"):
			case p.GetError() == "":
				return nil
			default:
				failed, ownFailed = p, ownFailed || own
			}
		}
	}
	if kind == "client" && !ownFailed {
		return nil
	}
	return failed
}
