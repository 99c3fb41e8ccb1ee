package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// verdict says in one sentence how the cluster is doing.
func verdict(all []client.NodeStatus) string {
	var problems []string
	answering, ready := 0, 0
	byIndex := map[uint64]*client.NodeStatus{}
	for _, n := range all {
		if n.Err != nil {
			problems = append(problems, n.Member.GetName()+" does not answer")
			continue
		}
		answering++
		st := n.Status
		if st.GetDigest() != "" {
			other := byIndex[st.GetAppliedIndex()]
			if other != nil && other.Status.GetDigest() != st.GetDigest() {
				return fmt.Sprintf("Diverged: %s and %s have different data at the same log index.", other.Status.GetNode(), st.GetNode())
			}
			byIndex[st.GetAppliedIndex()] = &n
		}
		if !st.GetReady() {
			problems = append(problems, st.GetNode()+" is not ready")
			continue
		}
		ready++
		if slices.Contains(alarmsOf(st), string(api.KindNoSpace)) {
			problems = append(problems, st.GetNode()+" reports no_space")
		}
	}
	switch {
	case ready == 0:
		return fmt.Sprintf("Unavailable: no member is ready, and %d of %d answered.", answering, len(all))
	case len(problems) > 0:
		return "Degraded: " + strings.Join(problems, "; ") + "."
	}
	return "Healthy: every member is ready."
}
