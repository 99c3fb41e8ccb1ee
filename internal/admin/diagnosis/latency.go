package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// The thresholds for slow disks and links are fractions of the election timeout. The times in the comments below are for the
// default timeout.
const (
	slowDivisor = 10 // 100 ms: a disk or link is slow
	// A disk whose sync takes at least 25 ms is also slow if it takes outlierFactor times as long as the fastest node's disk.
	outlierDivisor = 40
	outlierFactor  = 5
	// syncAgeMax is how long after a node's last write its measured disk sync time is still used.
	syncAgeMax = time.Minute
)

// recentSync returns a node's sync time, or 0 if that is unknown or old.
func recentSync(st *kvpb.StatusResponse) time.Duration {
	if millis(st.GetDiagnostics().GetSyncAgeMillis()) > syncAgeMax {
		return 0
	}
	return micros(st.GetDiagnostics().GetSyncMicros())
}

func slowDisks(e *Evidence) (all []Finding) {
	var fastest *kvpb.StatusResponse
	for _, st := range e.answering() {
		if sync := recentSync(st); sync > 0 && (fastest == nil || sync < recentSync(fastest)) {
			fastest = st
		}
	}
	election := e.electionTimeout()
	for _, st := range e.answering() {
		sync := recentSync(st)
		if sync < min(election/slowDivisor, max(election/outlierDivisor, outlierFactor*recentSync(fastest))) {
			continue
		}
		f := Finding{
			Level:   Degraded,
			Summary: fmt.Sprintf("the disk of %s is slow (%s per sync)", st.GetNode(), Latency(sync)),
			Detail:  "Check for other programs on that disk, an IOPS limit, errors in the kernel log, and a lack of CPU.",
			Runbook: "troubleshooting.md#the-disk-is-slow",
		}
		if st != fastest {
			f.Detail = fmt.Sprintf("On %s, a sync takes %s. %s", fastest.GetNode(), Latency(recentSync(fastest)), f.Detail)
		}
		all = append(all, f)
	}
	return all
}

// link is a pair of voters, in the order of their names.
type link struct {
	a, b      string
	roundTrip time.Duration
}

// slowLinks reports slow links between voters. It uses the shortest round-trip time of the last seconds, so that a burst of load
// causes no finding.
func slowLinks(e *Evidence) []Finding {
	var slow []link
	for _, st := range e.answering() {
		for _, r := range st.GetDiagnostics().GetRoundTrips() {
			l := link{min(st.GetNode(), r.GetMember()), max(st.GetNode(), r.GetMember()), micros(r.GetMedianMicros())}
			known := slices.ContainsFunc(slow, func(other link) bool { return other.a == l.a && other.b == l.b })
			if !known && micros(r.GetShortestMicros()) >= e.electionTimeout()/slowDivisor {
				slow = append(slow, l)
			}
		}
	}
	if len(slow) == 0 {
		return nil
	}
	f := Finding{
		Level:   Degraded,
		Detail:  "The cause is the network or a lack of CPU: compare with ping. If the distance is intended, raise --election-timeout to over ten round trips.",
		Runbook: "slow-writes.md",
	}
	var times []string
	for _, node := range []string{slow[0].a, slow[0].b} {
		if len(slow) > 1 && !slices.ContainsFunc(slow, func(l link) bool { return l.a != node && l.b != node }) {
			for _, l := range slow {
				other := l.a
				if other == node {
					other = l.b
				}
				times = append(times, fmt.Sprintf("%s to %s", Latency(l.roundTrip), other))
			}
			f.Summary = fmt.Sprintf("the links of %s are slow (round trips of %s)", node, list(times))
			return []Finding{f}
		}
	}
	for _, l := range slow {
		times = append(times, fmt.Sprintf("%s between %s and %s", Latency(l.roundTrip), l.a, l.b))
	}
	f.Summary = fmt.Sprintf("links are slow (round trips of %s)", list(times))
	if len(slow) == 1 {
		f.Summary = fmt.Sprintf("a link is slow (a round trip of %s)", times[0])
	}
	return []Finding{f}
}
