package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
	"github.com/kvorum/kvorum/libs/client"
)

// silenceTimeouts is the number of election timeouts without a message from a leader after which a standby is reported. That is
// longer than an election.
const silenceTimeouts = 5

// IsStandby reports whether a status is that of a standby.
func IsStandby(st *kvpb.StatusResponse) bool {
	return slices.ContainsFunc(st.GetMembers(), func(m *kvpb.Member) bool { return m.GetName() == st.GetNode() && m.GetStandby() })
}

// withoutStandby makes a check ignore the standby, on which no client of the voters depends.
func withoutStandby(check func(*Evidence) []Finding) func(*Evidence) []Finding {
	return func(e *Evidence) []Finding {
		rest := *e
		rest.Members = slices.DeleteFunc(slices.Clone(e.Members), func(n client.NodeStatus) bool { return n.Member.GetStandby() })
		return check(&rest)
	}
}

// standbyLag returns by how many revisions a standby is behind the leader. known is false if the leader has not answered. The two
// statuses were not taken at the same instant.
func standbyLag(all []client.NodeStatus, standby *kvpb.StatusResponse) (revisions int64, known bool) {
	for _, n := range all {
		if st := n.Status; n.Err == nil && st.GetLeader() == st.GetNode() {
			revisions, known = max(revisions, st.GetRevision()-standby.GetRevision()), true
		}
	}
	return revisions, known
}

// StandbyLine says how current a standby is. It is empty for other members, and for a damaged one.
func StandbyLine(all []client.NodeStatus, st *kvpb.StatusResponse) string {
	if !IsStandby(st) || st.GetState() == api.StateDamaged {
		return ""
	}
	line := st.GetNode() + " is a standby: "
	if lag, known := standbyLag(all, st); known {
		line += fmt.Sprintf("%d revisions behind, ", lag)
	}
	silence := millis(st.GetLeaderSilenceMillis())
	if silence < 2*time.Second {
		return line + "no message from a leader for " + Latency(silence)
	}
	return line + "no message from a leader for " + span(silence)
}

// impairedStandby reports the problems of a standby. They are only warnings, because the cluster works fully without it.
func impairedStandby(e *Evidence) (all []Finding) {
	for _, n := range e.Members {
		if !n.Member.GetStandby() {
			continue
		}
		name, st := n.Member.GetName(), n.Status
		var problem, next string
		lag, _ := standbyLag(e.Members, st)
		switch silence := millis(st.GetLeaderSilenceMillis()); {
		case n.Err != nil:
			problem, next = "does not answer", "Check that it runs, and the link to its site."
			for _, t := range Troubles(e.Members) {
				if t.Member == name {
					next += fmt.Sprintf(" From %s to %s: %s.", list(t.Observers), n.Member.GetPeerAddress(), t.Cause)
				}
			}
		case st.GetState() == api.StateDamaged || st.GetState() == api.StateRebuilding:
			problem, next = "is "+st.GetState(), fmt.Sprintf("Its log has the progress. The cause: %s.", st.GetStateReason())
		case silence > silenceTimeouts*e.electionTimeout():
			problem, next = "has heard no leader for "+span(silence), "If the voters have a leader, check the link between the sites."
		case slices.Contains(st.GetAlarms(), string(api.KindNoSpace)):
			problem, next = "reports no_space", "Writes do not stop for it, so add space before its disk is full."
		case lag > lagMax:
			problem, next = fmt.Sprintf("is %d revisions behind", lag), "If that grows, its link or its disk is too slow for the rate of writes."
		case !st.GetReady():
			problem, next = "is not ready", "It is starting, catching up, or without a leader. Run `kvorum status` again to see its progress."
		default:
			continue
		}
		all = append(all, Finding{
			Level:   Warning,
			Summary: fmt.Sprintf("the standby %s %s", name, problem),
			Detail:  "It does not vote, but the loss of the voters' site would cost the writes that it lacks. " + next,
			Runbook: "standby.md#the-standby-is-lost-or-behind",
		})
	}
	return all
}
