package diagnosis

import (
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// lagMax is the number of log entries or revisions above which a lag is reported. It is the threshold of the alerts
// KvorumApplyBehind and KvorumWatchersWait.
const lagMax = 10_000

// mixedClusters reports nodes with different cluster UIDs on one client bus, as when a restored cluster is connected to its
// predecessor. It ignores nodes that report no UID, since a node without data may not know the UID yet.
func mixedClusters(e *Evidence) []Finding {
	known := slices.DeleteFunc(e.answering(), func(st *kvpb.StatusResponse) bool { return st.GetClusterUid() == "" })
	for _, st := range known {
		if st.GetClusterUid() != known[0].GetClusterUid() {
			return []Finding{{
				Level:   Diverged,
				Summary: fmt.Sprintf("%s and %s belong to different clusters", known[0].GetNode(), st.GetNode()),
				Detail:  "Their cluster UIDs differ, but their route ports are connected, so clients can reach either. After a restore, stop the nodes that have the data from before.",
				Runbook: "status.md#nodes-belong-to-different-clusters",
			}}
		}
	}
	return nil
}

func divergence(e *Evidence) []Finding {
	byIndex := map[uint64]*kvpb.StatusResponse{}
	for _, st := range e.answering() {
		if st.GetDigest() == "" {
			continue
		}
		if other := byIndex[st.GetAppliedIndex()]; other != nil && other.GetDigest() != st.GetDigest() {
			return []Finding{{
				Level:   Diverged,
				Summary: fmt.Sprintf("%s and %s have different data at the same log index", other.GetNode(), st.GetNode()),
				Detail:  "Compare DIGEST in `kvorum status --wide`, and rebuild the node that differs from the majority.",
				Runbook: "troubleshooting.md#lost-or-corrupt-data",
			}}
		}
		byIndex[st.GetAppliedIndex()] = st
	}
	return nil
}

func availability(e *Evidence) []Finding {
	f := Finding{Level: Unavailable, Runbook: "troubleshooting.md#no-leader"}
	switch {
	case e.available():
		return nil
	case len(e.ready()) == 0:
		f.Summary = fmt.Sprintf("no member is ready, and %d of %d answered", len(e.answering()), len(e.Members))
		f.Detail = "Reads and writes need a leader, which needs a majority of the voters to run and reach each other."
		if slices.ContainsFunc(e.answering(), func(st *kvpb.StatusResponse) bool {
			return st.GetState() == api.StateWhole && st.GetStateReason() != ""
		}) {
			f.Detail, f.Runbook = "There is a leader, but the cluster version is too low to serve clients.", "upgrade.md#skipping-releases"
		}
	default:
		f.Summary = "a linearizable read fails"
		f.Detail = fmt.Sprintf("The read ended with: %v.", e.Read)
		if api.KindOf(e.Read) != api.KindNoLeader {
			f.Runbook = "troubleshooting.md#requests-fail"
		}
	}
	return []Finding{f}
}

func silentMembers(e *Evidence) (all []Finding) {
	for _, n := range e.Members {
		if n.Err == nil {
			continue
		}
		name := n.Member.GetName()
		f := Finding{Level: Degraded, Summary: name + " does not answer", Runbook: "troubleshooting.md#a-member-is-down"}
		risk := "One more failure stops the cluster. "
		if peers := e.reachedBy(name); len(peers) > 0 {
			risk = "One more failure may stop the cluster. " // the member may still vote
			f.Detail = fmt.Sprintf("It runs, because it is heard by %s on the peer port. Check its load, its disk, and the network to its route address %s.",
				list(peers), n.Member.GetRouteAddress())
		} else {
			f.Detail = "Check that it runs, and read its log."
			for _, t := range Troubles(e.Members) {
				if t.Member == name {
					f.Detail += fmt.Sprintf(" From %s to %s: %s.", list(t.Observers), n.Member.GetPeerAddress(), t.Cause)
				}
			}
		}
		if !n.Member.GetLearner() && e.available() && SpareVoters(e.Members) == 0 {
			f.Detail = risk + f.Detail
		}
		all = append(all, f)
	}
	return all
}

func unreadyMembers(e *Evidence) (all []Finding) {
	for _, st := range e.answering() {
		f := Finding{Level: Degraded, Summary: st.GetNode() + " is not ready", Runbook: "troubleshooting.md#a-node-does-not-serve"}
		switch state := st.GetState(); {
		case st.GetReady():
			continue
		case state == api.StateDamaged || state == api.StateRebuilding:
			f.Summary = st.GetNode() + " is " + state
			f.Detail = fmt.Sprintf("Its log has the progress. The cause: %s.", st.GetStateReason())
			f.Runbook = "troubleshooting.md#lost-or-corrupt-data"
		case st.GetStateReason() != "":
			f.Detail, f.Runbook = fmt.Sprintf("It refuses clients: %s.", st.GetStateReason()), "upgrade.md#skipping-releases"
		case !slices.Contains(st.GetAlarms(), string(api.KindNoLeader)):
			f.Detail = "It is starting or catching up. Run `kvorum status` again to see its progress."
		case len(e.ready()) == 0: // the check availability reports this case
			continue
		default:
			f.Detail = "It knows no leader, although other members do. If that lasts, check the network between their peer ports."
		}
		all = append(all, f)
	}
	return all
}

func noSpace(e *Evidence) []Finding {
	var all []Finding
	byHand := false
	for _, st := range e.answering() {
		byHand = byHand || len(st.GetRaisedAlarms()) > 0
		if !slices.Contains(st.GetAlarms(), string(api.KindNoSpace)) {
			continue
		}
		f := Finding{Level: Degraded, Summary: st.GetNode() + " reports no_space", Runbook: "troubleshooting.md#no-space"}
		switch {
		case st.GetFreeBytes() < st.GetMinFreeBytes():
			f.Detail = "Its disk has less free space than --min-free-bytes. "
		case st.GetQuotaBytes() > 0 && st.GetStateBytes() >= st.GetQuotaBytes():
			f.Detail = "Its data has reached --quota-bytes. "
		}
		f.Detail += "Add space, or delete keys and run `kvorum defrag --compact`, which also discards the history."
		all = append(all, f)
	}
	if byHand {
		all = append(all, Finding{Level: Degraded, Summary: "the alarm no_space was raised by hand", Detail: "Writes that add data fail. Clear it with `etcdctl alarm disarm`."})
	}
	return all
}

func laggingMembers(e *Evidence) (all []Finding) {
	for _, st := range e.ready() {
		// The other members may have answered seconds later, so the lag is measured against the member's own commit index.
		if lag := st.GetCommitIndex() - min(st.GetCommitIndex(), st.GetAppliedIndex()); lag > lagMax {
			all = append(all, Finding{
				Level:   Degraded,
				Summary: fmt.Sprintf("%s is %d log entries behind", st.GetNode(), lag),
				Detail:  "Its reads wait until it has caught up. See in `kvorum top` whether its LAG shrinks.",
				Runbook: "troubleshooting.md#a-node-is-behind",
			})
		}
	}
	return all
}
