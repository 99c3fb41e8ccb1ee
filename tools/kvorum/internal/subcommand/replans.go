package subcommand

// stalledReplansMax bounds how often a command plans again although its plan has no fewer changes than an earlier plan.
const stalledReplansMax = 10

// Replans bounds how often a command plans again because another client has changed what it was about to change.
//
// Concurrent runs of the same command do each other's work, so their plans shrink. With --parts, one run can lose the race for
// every transaction. So a plan with fewer changes than all earlier plans does not count against the limit.
type Replans struct {
	smallest int // the fewest changes of any plan so far, or 0
	stalled  int
}

// Allow reports whether to plan again after a plan with the given number of changes has failed.
func (r *Replans) Allow(changes int) bool {
	if changes > 0 && (r.smallest == 0 || changes < r.smallest) {
		r.smallest = changes
		return true
	}
	r.stalled++
	return r.stalled <= stalledReplansMax
}
