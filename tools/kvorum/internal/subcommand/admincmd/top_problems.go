package admincmd

import (
	"fmt"
	"strings"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/client"
)

// maxLag is the threshold for a lagging member, the same as in the Prometheus alert.
const maxLag = 10_000

// problemsOf lists the cluster's problems, the most severe first.
func problemsOf(all []client.NodeStatus, members []memberReport) []string {
	trouble := map[string]string{} // by member, as reported by a peer
	for _, n := range all {
		for _, m := range n.Status.GetMembers() {
			if why := m.GetTrouble(); why != "" && trouble[m.GetName()] == "" {
				trouble[m.GetName()] = fmt.Sprintf(" (as seen from %s: %s)", n.Status.GetNode(), why)
			}
		}
	}
	list := []string{}
	voters, up := 0, 0
	for i, n := range all {
		name, st, lag := n.Member.GetName(), n.Status, members[i].Lag
		healthy := n.Err == nil && (st.GetState() == "" || st.GetState() == api.StateWhole)
		if !n.Member.GetLearner() {
			voters++
			if healthy {
				up++
			}
		}
		switch why := trouble[name]; {
		case n.Err != nil:
			list = append(list, name+" is unreachable"+why)
		case !healthy:
			list = append(list, fmt.Sprintf("%s is %s: %s", name, st.GetState(), st.GetStateReason()))
		case !st.GetReady():
			list = append(list, fmt.Sprintf("%s is not ready: %s%s", name, strings.Join(st.GetAlarms(), ", "), why))
		case len(st.GetAlarms()) > 0:
			list = append(list, fmt.Sprintf("%s has an alarm: %s%s", name, strings.Join(st.GetAlarms(), ", "), why))
		case lag > maxLag:
			list = append(list, fmt.Sprintf("%s is %d log entries behind%s", name, lag, why))
		case why != "":
			list = append(list, name+" has a problem"+why)
		}
	}
	switch quorum := voters/2 + 1; {
	case up < quorum:
		list = append([]string{fmt.Sprintf("no quorum: only %d of %d voters are healthy, so writes fail", up, voters)}, list...)
	case up == quorum && up < voters:
		list = append(list, "one more member failure loses the quorum")
	}
	return list
}
