package processcmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/libs/client"
	"github.com/kvorum/kvorum/tools/kvorum/internal/keyset"
	"github.com/kvorum/kvorum/tools/kvorum/internal/subcommand"
)

// The states of a server in a rollout.
const (
	stateApplied = "applied"
	stateWaiting = "waiting"
	stateFailed  = "failed"
	stateInvalid = "invalid" // its report cannot be trusted
	stateGone    = "gone"    // its report has disappeared before the server had applied the keys
	stateLeft    = "left"    // its report has disappeared after that
)

// spanSummary is what a rollout knows about the keys of a span, at its target revision.
type spanSummary struct{ count, lastModified int64 }

// target is the state of the store that the servers must reach.
type target struct {
	clusterUID string
	revision   int64
	spans      map[keyset.Span]spanSummary
}

// reachedBy reports whether v has the target's keys of the spans, or later ones. If no key has changed since v's revision, v has
// all of them, and with the same count it has no others. So this needs no history, and is exact for deletes too.
func (t target) reachedBy(v version, spans []keyset.Span) bool {
	if v.Revision == 0 || (v.ClusterUID != "" && t.clusterUID != "" && v.ClusterUID != t.clusterUID) {
		return false
	}
	var all spanSummary
	for _, span := range spans {
		all.count += t.spans[span].count
		all.lastModified = max(all.lastModified, t.spans[span].lastModified)
	}
	return int64(v.Revision) >= t.revision || (all.lastModified <= int64(v.Revision) && all.count == int64(v.Count))
}

// server is a row of a rollout's result.
type server struct {
	Name     string `json:"server"`
	State    string `json:"state"`
	Revision int64  `json:"revision,string"` // that it runs, or ran last; 0 if that is unknown
	Detail   string `json:"detail"`
}

// reportEvent is a change of a key below the rollout's prefix.
type reportEvent struct {
	name    string
	deleted bool
	report  report
	invalid string // why the value is no usable report
}

// reportEventOf parses a change of a key below prefix.
func reportEventOf(prefix string, e client.Event) reportEvent {
	event := reportEvent{name: e.KV.Key[len(prefix):], deleted: e.Delete}
	if e.Delete {
		return event
	}
	switch r, err := parseReport(e.KV.Value); {
	case err != nil:
		event.invalid = "the value is not a report: " + subcommand.OneLine(err)
	case r.Conflict != "":
		event.invalid = "several servers report to " + subcommand.KeyText(r.Conflict) + ": give each a key of its own"
	case r.follows(e.KV.Key):
		event.invalid = "the report is among the keys that the server follows"
	default:
		// A report is written after its keys were read. So a later revision is one of another store, even if it names none.
		if int64(r.Revision) >= e.KV.ModRevision {
			r.version = version{}
		}
		event.report = r
	}
	return event
}

// rollout has the states of the servers. A report changes only its own server and the counts, so its cost does not depend on the
// number of servers.
type rollout struct {
	target  target
	expect  int // 0 without --expect
	servers map[string]server
	counts  map[string]int // by state
}

func newRollout(t target, expect int) *rollout {
	t.spans = map[keyset.Span]spanSummary{}
	return &rollout{target: t, expect: expect, servers: map[string]server{}, counts: map[string]int{}}
}

// apply records a change of a report. The target must have the report's spans.
func (r *rollout) apply(e reportEvent) {
	previous, known := r.servers[e.name]
	if known {
		r.counts[previous.State]--
	}
	s := r.judge(e, previous)
	s.Name = e.name
	r.servers[e.name] = s
	r.counts[s.State]++
}

func (r *rollout) judge(e reportEvent, previous server) server {
	revision := int64(e.report.Revision)
	runs := fmt.Sprint("revision ", revision)
	switch failed, spans := e.report.Failed, e.report.spans(); {
	case e.deleted && previous.State == stateApplied:
		return server{State: stateLeft, Revision: previous.Revision, Detail: "its report has disappeared, after " + previous.Detail}
	case e.deleted:
		return server{State: stateGone, Revision: previous.Revision, Detail: "its report has disappeared; it was at " + previous.Detail}
	case e.invalid != "":
		return server{State: stateInvalid, Detail: e.invalid}
	case failed != nil:
		// After a failed reload, nobody knows what the program runs. So even a failure with earlier keys is not a success.
		s := server{State: stateWaiting, Revision: revision, Detail: fmt.Sprintf("revision %d: %s", failed.Revision, subcommand.Text(fmt.Sprintf("%.100s", cmp.Or(failed.Step, "failed"))))}
		if r.target.reachedBy(failed.version, spans) {
			s.State = stateFailed
		}
		if failed.ExitCode != 0 {
			s.Detail += fmt.Sprint(": exit code ", failed.ExitCode)
		}
		if revision != 0 {
			s.Detail += "; still runs " + runs
		}
		return s
	case e.report.Applying && revision < r.target.revision:
		return server{State: stateWaiting, Revision: revision, Detail: runs + ", and applies a later one"}
	case r.target.reachedBy(e.report.version, spans):
		return server{State: stateApplied, Revision: revision, Detail: runs}
	case revision == 0:
		return server{State: stateWaiting, Detail: "no revision yet"}
	case e.report.ClusterUID != "" && e.report.ClusterUID != r.target.clusterUID:
		runs += " of another store"
	}
	return server{State: stateWaiting, Revision: revision, Detail: runs}
}

// failures is the number of servers that make the rollout fail.
func (r *rollout) failures() int { return r.counts[stateFailed] + r.counts[stateInvalid] }

// needed is the number of servers that must have applied the keys. A server that is cut off loses its report, and may keep running
// with earlier keys. So one that has disappeared is still needed, unless --expect says how many there are.
func (r *rollout) needed() int {
	reporting := r.counts[stateApplied] + r.counts[stateWaiting] + r.failures()
	if r.expect > 0 {
		return max(reporting, r.expect)
	}
	return max(reporting+r.counts[stateGone], 1)
}

func (r *rollout) complete() bool { return r.counts[stateApplied] == r.needed() }

func (r *rollout) progress() string {
	if r.needed() == 1 && r.complete() {
		return "1 of 1 server is current"
	}
	return fmt.Sprintf("%d of %d servers are current", r.counts[stateApplied], r.needed())
}

// sorted returns the servers in the order of their names.
func (r *rollout) sorted() []server {
	return slices.SortedFunc(maps.Values(r.servers), func(a, b server) int { return cmp.Compare(a.Name, b.Name) })
}
