package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/libs/api"
	"github.com/kvorum/kvorum/libs/api/kvpb"
)

// Latency formats a sync time or a round trip.
func Latency(d time.Duration) string {
	ms := float64(d) / float64(time.Millisecond)
	if ms < 9.95 {
		return fmt.Sprintf("%.1f ms", ms)
	}
	return fmt.Sprintf("%.0f ms", ms)
}

// span formats a long duration, rounded down.
func span(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return fmt.Sprintf("%d days", d/day)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours", d/time.Hour)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%d minutes", d/time.Minute)
	}
	return fmt.Sprintf("%d s", d/time.Second)
}

// list joins items as in "a, b and c".
func list(items []string) string {
	if n := len(items) - 1; n > 0 {
		return strings.Join(items[:n], ", ") + " and " + items[n]
	}
	return strings.Join(items, "")
}

// Role returns the Raft role of a member, or its state if it is damaged or rebuilding.
func Role(st *kvpb.StatusResponse) string {
	switch {
	case st.GetState() == api.StateDamaged || st.GetState() == api.StateRebuilding:
		return st.GetState()
	case st.GetLeader() == st.GetNode():
		return "leader"
	case IsStandby(st):
		return "standby"
	case slices.ContainsFunc(st.GetMembers(), func(m *kvpb.Member) bool { return m.GetName() == st.GetNode() && m.GetLearner() }):
		return "learner"
	}
	return "follower"
}
