package lease

// Elapsed time lets a new leader continue the long timers of leases and TTLs instead of restarting them. It is a counter in the
// replicated state, in milliseconds. It grows at most as fast as real time, and only while there is a leader. The leader counts
// it in memory, and records it at intervals with a Tick command. Timer.Since is the value that was last recorded when the timer
// started.
//
// No leader lets its counter run more than SlackMillis beyond the last recorded value that it has applied. So when a timer
// starts, no Tick command that is still being replicated is more than SlackMillis ahead of Timer.Since. Therefore at least
//
//	recorded - Timer.Since - SlackMillis
//
// has really passed since the timer started, whichever ticks were committed later. A renewal restarts a timer, so it must be
// recorded before it is acknowledged: see Unrecorded.

// Timing says how the timers of leases and TTLs continue under a new leader. All nodes of a cluster must have the same Timing. A
// later release must not change SlackMillis or LongLeaseMillis, because timers could then end early.
type Timing struct {
	TickMillis int64 // the interval between Tick commands
	// SlackMillis is how far the leader may count beyond the recorded elapsed time. It must exceed TickMillis. While a Tick
	// command takes longer than the difference, the elapsed time stands still.
	SlackMillis int64
	// GraceMillis is the least time that a new leader leaves on a timer that it continues, so that the lease's or key's client
	// can reconnect.
	GraceMillis int64
	// A lease with a TTL of up to LongLeaseMillis restarts under a new leader, so its renewals need not be recorded.
	LongLeaseMillis int64
}

var defaultTiming = Timing{TickMillis: 2000, SlackMillis: 3000, GraceMillis: 5000, LongLeaseMillis: 60_000}

// Timing returns the clock's timing.
func (c *Clock) Timing() Timing { return c.timing }

// SetTiming lets a simulation shorten the intervals. Call it only while the node is not the leader.
func (c *Clock) SetTiming(t Timing) {
	c.timing, c.continuing = t, 0
	for _, s := range c.queue {
		if c.continues(s.timer) {
			c.continuing++
		}
	}
}

// continues reports whether a new leader continues the timer, instead of restarting it with its full TTL.
func (c *Clock) continues(t *timer) bool {
	return t.ttl > c.timing.GraceMillis && (t.id.Lease == 0 || t.ttl > c.timing.LongLeaseMillis)
}

// resumed returns a timer's deadline, after deducting from its TTL the time that has certainly passed according to the recorded
// elapsed time.
func (c *Clock) resumed(t *timer) int64 {
	if !c.continues(t) {
		return c.full(t)
	}
	passed := max(c.recorded-t.since-c.timing.SlackMillis, 0)
	return c.full(&timer{ttl: max(t.ttl-passed, c.timing.GraceMillis)})
}

// resume runs when this node becomes the leader. For each timer that continues instead of restarting, it deducts the time that
// has already passed.
func (c *Clock) resume() {
	c.elapsed = max(c.elapsed, c.recorded*millisecond)
	if c.continuing == 0 {
		return
	}
	for i := range c.queue {
		if s := &c.queue[i]; !s.timer.expiring {
			s.deadline = c.resumed(s.timer)
		}
	}
	c.queue.order()
}

// KeyTTL returns the time to live of a key in milliseconds, or 0.
func (c *Clock) KeyTTL(key string) int64 {
	if t := c.keys[key]; t != nil {
		return t.ttl
	}
	return 0
}

// Recorded tells the clock the elapsed time that the state machine has recorded.
func (c *Clock) Recorded(millis int64) { c.recorded = max(c.recorded, millis) }

// Tick returns the elapsed time, and whether it is time to record it.
func (c *Clock) Tick() (millis int64, due bool) {
	millis = c.elapsed / millisecond
	return millis, c.leading && c.continuing > 0 && millis >= c.recorded+c.timing.TickMillis
}

// Unrecorded reports whether the replicated state lacks a lease's last renewal. If so, the renewal may be acknowledged only after
// a Tick command that names the lease has been applied. Between two periodic Tick commands, only a lease's first renewal needs to
// be recorded.
func (c *Clock) Unrecorded(id int64) bool {
	t := c.leases[id]
	return t != nil && t.unrecorded
}

// RenewalRecorded tells the clock that the state machine has recorded a lease's renewal at the elapsed time since.
func (c *Clock) RenewalRecorded(id, since int64) {
	if t := c.leases[id]; t != nil && since >= t.since {
		t.since, t.unrecorded = since, false
	}
}
