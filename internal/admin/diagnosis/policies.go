package diagnosis

import (
	"slices"

	"github.com/kvorum/kvorum/internal/svc/policy"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// policies returns the reported settings (see package policy) of each member, gateway and fan-out, without duplicates.
func (e *Evidence) policies() (all []*kvpb.Policy) {
	seen := map[string]bool{}
	for _, st := range e.answering() {
		for _, p := range st.GetDiagnostics().GetPolicies() {
			if label := policy.Label(p); !seen[label] {
				seen[label], all = true, append(all, p)
			}
		}
	}
	return all
}

// unequalRules reports the programs whose settings are less strict or offer less than those of the others, or whose files are not
// in effect. Programs with the same problem share a finding.
func unequalRules(e *Evidence) (all []Finding) {
	var programs [][]string
	for _, found := range policy.Compare(e.policies()) {
		f := Finding{Level: Warning, Summary: found.Summary, Detail: found.Detail, Runbook: "status.md#a-file-is-unsafe-or-not-in-effect"}
		if found.Differs {
			f.Runbook = "status.md#a-program-differs"
		}
		i := slices.Index(all, f)
		if i < 0 {
			i, all, programs = len(all), append(all, f), append(programs, nil)
		}
		programs[i] = append(programs[i], found.Program)
	}
	for i := range all {
		all[i].Summary += " on " + list(programs[i])
	}
	return all
}
