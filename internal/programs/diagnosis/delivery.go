package diagnosis

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// fanoutMissedFor is how long a fan-out is missed if nobody needs it, as in the alert KvorumServiceAbsent.
const fanoutMissedFor = 24 * time.Hour

// delivery checks that events reach native watches. Those of the other APIs do not use the fan-out.
func delivery(e *Evidence) []Finding {
	if !e.available() { // no fan-out can publish then
		return nil
	}
	f := Finding{Level: Degraded, Runbook: "troubleshooting.md#watchers-wait"}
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

// withoutFanout says how much it matters that no fan-out is connected.
func (e *Evidence) withoutFanout() Level {
	var older, watchers, otherAPIs bool
	for _, st := range e.answering() {
		d := st.GetDiagnostics()
		older, watchers = older || d == nil, watchers || d.GetNativeWatchers()
		otherAPIs = otherAPIs || d.GetOtherApis() || len(st.GetEtcdUrls()) > 0 ||
			slices.ContainsFunc(st.GetOpenListeners(), func(l string) bool { return strings.HasPrefix(l, "gateway ") })
	}
	seen := e.newest((*kvpb.Diagnostics).GetFanoutAgeMillis)
	switch {
	case watchers, seen > 0 && seen < fanoutMissedFor:
		return Degraded
	case otherAPIs:
		return Healthy
	case older: // such a node does not report the gateways that are connected to it
		return Warning
	}
	return Degraded
}
