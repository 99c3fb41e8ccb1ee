package replica

// clockWarning is how far a leader's clock may be from the cluster's time without a warning.
const clockWarning = 30_000 * millisecond

// TimeRecorded reports the newest timestamp that the state machine has recorded, or 0 if it has none.
func (r *Replica) TimeRecorded(time int64) { r.clock.Recorded(time, r.now) }

// Time returns the cluster's time as Unix time in nanoseconds: see time_clock.go.
// It is meaningful on the leader, which writes it into entries.
func (r *Replica) Time() int64 {
	own := r.cfg.WallClock()
	time := r.clock.Time(own, r.now, r.voters)
	off := max(own-time, time-own) > clockWarning
	if off && !r.clockOff {
		r.cfg.Logger.Warningf("this node's clock differs by %+d s from the cluster's time, which is used for revision timestamps instead: check the clocks of all nodes", (own-time)/(1000*millisecond))
	}
	r.clockOff = off
	return time
}
