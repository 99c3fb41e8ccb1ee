package diagnosis

import (
	"fmt"
	"slices"
)

// foreignServers reports the servers of other clusters that the nodes refuse.
func foreignServers(e *Evidence) []Finding {
	var servers []string
	for _, st := range e.ready() {
		for _, s := range st.GetDiagnostics().GetForeignServers() {
			cluster := "cluster " + s.GetClusterUid()
			if s.GetClusterUid() == "" {
				cluster = "an earlier release"
			}
			servers = append(servers, fmt.Sprintf("%s at %s (%s)", s.GetName(), s.GetHost(), cluster))
		}
	}
	if servers == nil {
		return nil
	}
	slices.Sort(servers)
	return []Finding{{
		Level:   Warning,
		Summary: "another cluster is in contact with this one",
		Detail: "The nodes refuse the routes of " + list(slices.Compact(servers)) + ". Both clusters have the same secret and token. " +
			"Stop the other cluster, or remove each cluster's addresses from the other's `peers` and `routes`.",
		Runbook: "status.md#another-cluster-is-in-contact",
	}}
}
