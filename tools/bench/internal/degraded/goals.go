package degraded

import (
	"slices"
	"time"
)

const (
	// servedMargin is by how many percentage points a share may be below etcd's.
	servedMargin = 5
	// With one slow node, a median at the others may be slowdownMax times its normal value plus slowdownMargin.
	slowdownMax    = 2
	slowdownMargin = 5 * time.Millisecond
	// transferRatioMax bounds the time and the bytes of a command, relative to etcdctl's.
	transferRatioMax = 1.3
)

// result is what a measurement has found.
type result struct {
	Bytes int64 // between the nodes during a fault, or on the link of a command

	Served          [operations]float64       // percent
	Normal, Medians [operations]time.Duration // before and during the fault
	LeasesLost      int64
	LeaderChanges   int

	Took   time.Duration // of a command
	Failed bool
}

// missed names the goals that Kvorum has missed in a row. theirs is nil if etcd was not measured.
func (r row) missed(ours, theirs *result) (goals []string) {
	miss := func(goal string, missed bool) {
		if missed && !slices.Contains(goals, goal) {
			goals = append(goals, goal)
		}
	}
	if r.transfer != nil {
		compare := theirs != nil && !theirs.Failed
		miss("success", ours.Failed)
		miss("time", compare && ours.Took.Seconds() > transferRatioMax*theirs.Took.Seconds())
		miss("bytes", compare && float64(ours.Bytes) > transferRatioMax*float64(theirs.Bytes))
		return goals
	}
	oneNode, cutOff := len(r.affected) == 1, r.link.LossPercent == 100
	for op := range operations {
		miss("served", theirs != nil && ours.Served[op] < theirs.Served[op]-servedMargin)
		miss("medians", oneNode && ours.Medians[op] > slowdownMax*ours.Normal[op]+slowdownMargin)
	}
	miss("leases", theirs != nil && ours.LeasesLost > theirs.LeasesLost || oneNode && !cutOff && ours.LeasesLost > 0)
	miss("leader changes", !oneNode && ours.LeaderChanges > 0)
	return goals
}
