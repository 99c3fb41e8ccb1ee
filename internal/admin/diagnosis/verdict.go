// Package diagnosis judges a cluster, for kvorum status and the console.
//
// Observe gathers the evidence, and never writes. Judge turns it into a Verdict without I/O. A finding
// names a cause only if the evidence shows it.
//
// To add a finding, write a function from the Evidence to findings, and list it in checks.
package diagnosis

import (
	"cmp"
	"slices"
	"strings"
)

// Level says how serious a finding is.
type Level int

// The levels, from the least serious.
const (
	Healthy     Level = iota
	Warning           // the cluster does all its work, but something needs attention
	Degraded          // it serves reads, but a member or a function is impaired
	Unavailable       // linearizable reads fail
	Diverged          // members have different data
)

func (l Level) String() string {
	return [...]string{"Healthy", "Warning", "Degraded", "Unavailable", "Diverged"}[l]
}

// Finding is one problem.
type Finding struct {
	Level Level
	// Summary is a short clause without a full stop, for use in Verdict.Headline.
	Summary string
	// Detail has the evidence and the next step, in sentences.
	Detail string
	// Runbook is a page of docs/operate with an anchor, such as "troubleshooting.md#no-leader".
	Runbook string
}

// RunbookURL returns the address of the runbook, or "" if there is none.
func (f Finding) RunbookURL() string {
	if f.Runbook == "" {
		return ""
	}
	return "https://github.com/kvorum/kvorum/blob/main/docs/operate/" + f.Runbook
}

// checks find the problems. Within a level, findings keep this order, so causes precede their effects.
var checks = []func(*Evidence) []Finding{
	mixedClusters,
	divergence,
	availability,
	withoutStandby(silentMembers),
	withoutStandby(unreadyMembers),
	withoutStandby(noSpace),
	withoutStandby(deadAddresses),
	withoutStandby(brokenLinks),
	withoutStandby(slowDisks),
	withoutStandby(slowLinks),
	withoutStandby(laggingMembers),
	stalledRemoval,
	delivery,
	oldServers,
	foreignServers,
	unequalRules,
	impairedStandby,
	expiringCertificate,
	staleBackup,
}

// Verdict is the state of a cluster.
type Verdict struct {
	Level    Level
	Findings []Finding // the most serious first
	// Note mentions a component that a healthy cluster runs without, such as the fan-out. It is usually empty.
	Note string
}

// Judge runs all checks.
func Judge(e *Evidence) Verdict {
	var v Verdict
	for _, check := range checks {
		v.Findings = append(v.Findings, check(e)...)
	}
	slices.SortStableFunc(v.Findings, func(a, b Finding) int { return cmp.Compare(b.Level, a.Level) })
	switch {
	case len(v.Findings) > 0:
		v.Level = v.Findings[0].Level
	case e.Events.Err != nil:
		v.Note = "No fan-out answers. Only native watches would need one."
	}
	return v
}

// Headline is the verdict in one sentence. It names the findings of the highest level.
func (v Verdict) Headline() string {
	if len(v.Findings) == 0 {
		return "Healthy: every member is ready."
	}
	var summaries []string
	for _, f := range v.Findings {
		if f.Level == v.Level {
			summaries = append(summaries, f.Summary)
		}
	}
	return v.Level.String() + ": " + strings.Join(summaries, "; ") + "."
}
