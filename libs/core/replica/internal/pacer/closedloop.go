package pacer

const (
	// trialBatches is the credit with which a trial starts. A batch that looks like a closed loop adds 1, and any other batch
	// subtracts 1. At 0, the trial has failed.
	trialBatches = 3
	// provenBatches is the upper limit of the credit, so a closed loop survives a short stall of its clients.
	// Reaching it resets the backoff.
	provenBatches   = 16
	trialBackoffMin = 50 * millisecond
	trialBackoffMax = 3200 * millisecond
)

// closedLoop detects clients that send their next request only after a reply. They are served fastest
// by one batch for all of them, at any rate. The test is to stop pipelining for a few batches: once such
// clients share a batch, hardly any request arrives while it is in flight. Random arrivals fail that test,
// which is then repeated with exponential backoff.
type closedLoop struct {
	credit           int
	backoff, retryAt int64
}

// stragglers returns how many of a closed loop's clients may miss a batch: a sixteenth, rounded. Without that allowance, one slow
// or distant client would set the pace of all others. With an eighth, random arrivals would be mistaken for a closed loop.
func stragglers(clients int) int { return (clients + 8) / 16 }

// assumed reports whether the clients are currently treated as a closed loop, so that batches run one at a time.
func (c *closedLoop) assumed() bool { return c.credit > 0 }

// suspect starts a trial, if one is due.
func (c *closedLoop) suspect(now int64) {
	if !c.assumed() && now >= c.retryAt {
		c.credit = trialBatches
	}
}

// observe updates the credit after a batch. The batch looks like a closed loop if it had several requests, few requests arrived
// while it was in flight, and the wait for its clients did not time out. The last condition is needed because random arrivals can
// fill large batches too after a burst. Each of those batches is larger than the one before, until the waits time out.
func (c *closedLoop) observe(completed, queued int, timedOut bool, now int64) {
	switch {
	case !c.assumed():
	case completed > 1 && queued <= stragglers(completed+queued) && !timedOut:
		c.credit = min(c.credit+1, provenBatches)
		if c.credit == provenBatches {
			c.backoff = 0
		}
	default:
		c.credit--
		if c.credit == 0 {
			c.retryAt = now + c.backoff
			c.backoff = min(max(2*c.backoff, trialBackoffMin), trialBackoffMax)
		}
	}
}
