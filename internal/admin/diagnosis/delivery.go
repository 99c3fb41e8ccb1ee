package diagnosis

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// fanoutMissedFor is the time after a fan-out was last seen during which its absence is reported even if there are no watchers.
// The alert KvorumServiceAbsent does the same.
const fanoutMissedFor = 24 * time.Hour

// delivery checks that events reach native watches. The watches of the other APIs do not use the fan-out.
func delivery(e *Evidence) []Finding {
	if !e.available() { // a fan-out cannot publish while the cluster is unavailable
		return nil
	}
	f := Finding{Level: Degraded, Runbook: "troubleshooting.md#watchers-wait"}
	if found := deliveryAtNodes(e); len(found) > 0 {
		return found
	}
	switch err := e.Events.Err; {
	case errors.Is(err, errNoFanout):
		if f.Level = e.withoutFanout(); f.Level == Healthy {
			return nil
		}
		f.Summary = "no fan-out is connected, so native watches get no events"
		f.Detail = "Start kvorum-watch, or read its log. Watches of etcd's API and the KeyValue API do not need it."
	case err != nil:
		f.Summary = "the fan-out does not answer, so native watches get no events"
		f.Detail = fmt.Sprintf("Read the log of kvorum-watch. The request ended with: %v.", err)
	default:
		if e.Events.Lag <= lagMax {
			return nil
		}
		f.Summary = fmt.Sprintf("the fan-out is %d revisions behind", e.Events.Lag)
		f.Detail = "Native watches get their events late. Check the CPU and the network of kvorum-watch."
	}
	return []Finding{f}
}

// delayMax is how long events may wait at a node.
const delayMax = 5 * time.Second

// deliveryAtNodes names the nodes whose subscribers wait for events, unless no node has a fan-out.
func deliveryAtNodes(e *Evidence) (found []Finding) {
	served := slices.ContainsFunc(e.answering(), func(st *kvpb.StatusResponse) bool { return st.GetDiagnostics().GetDelivery().GetFanout() != "" })
	for _, st := range e.ready() {
		f := Finding{Level: Degraded, Runbook: "troubleshooting.md#watchers-wait"}
		d := st.GetDiagnostics().GetDelivery()
		standby := slices.ContainsFunc(st.GetMembers(), func(m *kvpb.Member) bool { return m.GetName() == st.GetNode() && m.GetStandby() })
		switch delay := time.Duration(d.GetDelayMillis()) * time.Millisecond; {
		case d == nil || !served || (standby && !d.GetSubscribers()):
			continue
		case d.GetFanout() == "":
			f.Summary = fmt.Sprintf("no fan-out answers %s, so its subscribers get no events", st.GetNode())
			f.Detail = fmt.Sprintf("Other nodes have a fan-out. Check that kvorum-watch can reach the route port of %s. The events wait until it can.", st.GetNode())
		case delay > delayMax:
			f.Summary = fmt.Sprintf("the subscribers of %s have waited %v for events", st.GetNode(), delay.Round(time.Second))
			f.Detail = fmt.Sprintf("They have revision %d of %d. Look at the subscribers first: events wait while many of them read large values "+
				"or a leaf link is stuck catching up, and the node's log then names slow subscribers or that link. "+
				"Otherwise the fan-out %s is slow: check its log, its CPU and its network.", d.GetRevision(), st.GetRevision(), d.GetFanout())
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}

// withoutFanout returns the level of the finding that no fan-out is connected. It is Healthy if only other APIs seem to be in
// use.
func (e *Evidence) withoutFanout() Level {
	var unknown, watchers, otherAPIs bool
	for _, st := range e.answering() {
		d := st.GetDiagnostics()
		unknown, watchers = unknown || d == nil, watchers || d.GetNativeWatchers() || d.GetDelivery().GetSubscribers()
		otherAPIs = otherAPIs || d.GetOtherApis() || len(st.GetEtcdUrls()) > 0 ||
			slices.ContainsFunc(st.GetOpenListeners(), func(l string) bool { return strings.HasPrefix(l, "gateway ") })
	}
	seen := e.newest((*kvpb.Diagnostics).GetFanoutAgeMillis)
	switch {
	case watchers, seen > 0 && seen < fanoutMissedFor:
		return Degraded
	case otherAPIs:
		return Healthy
	case unknown: // a node that sent no diagnostics may have gateways
		return Warning
	}
	return Degraded
}
