package diagnosis

import (
	"fmt"
	"slices"
)

// refused lists the servers whose routes the nodes refuse. With tooOld, those are the servers that are too old to name their
// cluster, and otherwise the servers of other clusters.
func (e *Evidence) refused(tooOld bool) string {
	var servers []string
	for _, st := range e.answering() {
		for _, s := range st.GetDiagnostics().GetForeignServers() {
			switch uid := s.GetClusterUid(); {
			case tooOld && uid == "":
				servers = append(servers, fmt.Sprintf("%s at %s", s.GetName(), s.GetHost()))
			case !tooOld && uid != "":
				servers = append(servers, fmt.Sprintf("%s at %s (cluster %s)", s.GetName(), s.GetHost(), uid))
			}
		}
	}
	if servers == nil {
		return ""
	}
	slices.Sort(servers)
	return list(slices.Compact(servers))
}

func oldServers(e *Evidence) []Finding {
	servers := e.refused(true)
	if servers == "" {
		return nil
	}
	return []Finding{{
		Level:   Warning,
		Summary: "a server is too old for this release",
		Detail: "The nodes refuse the routes of " + servers + ": rolling upgrades start from 0.10.0. Upgrade such a fan-out. " +
			"For such a member, go back to its release, or stop all nodes and upgrade them together. " +
			"If it belongs to another cluster, remove this cluster's addresses from its settings.",
		Runbook: "upgrade.md#skipping-releases",
	}}
}

func foreignServers(e *Evidence) []Finding {
	servers := e.refused(false)
	if servers == "" {
		return nil
	}
	return []Finding{{
		Level:   Warning,
		Summary: "another cluster is in contact with this one",
		Detail: "The nodes refuse the routes of " + servers + ". Both clusters have the same secret and token. " +
			"Stop the other cluster, or remove each cluster's addresses from the other's `peers` and `routes`. " +
			"After a restore, a fan-out that kept running needs neither: it moves to this cluster within seconds.",
		Runbook: "status.md#another-cluster-is-in-contact",
	}}
}
