package diagnosis

import (
	"cmp"
	"strings"
)

// differentIssuers compares the digests of the nodes' --issuers-file. A node that is not ready may
// be starting or damaged, and then reports none.
func differentIssuers(e *Evidence) []Finding {
	var digests []string // in the order of the members
	nodes := map[string][]string{}
	for _, st := range e.ready() {
		digest := cmp.Or(st.GetIssuersDigest(), "no issuers")
		if nodes[digest] == nil {
			digests = append(digests, digest)
		}
		nodes[digest] = append(nodes[digest], st.GetNode())
	}
	if len(digests) < 2 {
		return nil
	}
	var groups []string
	for _, digest := range digests {
		groups = append(groups, digest+" on "+list(nodes[digest]))
	}
	return []Finding{{
		Level:   Warning,
		Summary: "the nodes have different issuers files",
		Detail: "A workload token may be accepted by some nodes only. Their digests: " + strings.Join(groups, "; ") +
			". Give all the same `--issuers-file`, and check their logs for an invalid one.",
		Runbook: "workload-tokens.md#list-the-issuers",
	}}
}
