package replica

const (
	// trialBatches is the credit with which a test for a closed loop starts (see closedLoop). A batch that looks like a closed
	// loop adds 1 to the credit, and any other batch subtracts 1. At 0, the test has failed.
	trialBatches = 3
	// provenBatches is the upper limit of closedLoop.credit. A high credit lets the assumption of a closed loop survive a short
	// stall of the clients. Reaching the limit resets the backoff between tests.
	provenBatches   = 16
	trialBackoffMin = 50 * millisecond
	trialBackoffMax = 3200 * millisecond
)

// closedLoop detects clients that send their next request only after a reply. At any request rate, such clients are served
// fastest by one batch for all of them.
//
// The test is to run only one batch at a time for a few batches. Once such clients share a batch, hardly any request arrives
// while the batch is in flight. Requests that arrive at random fail the test, which is then repeated with exponential backoff.
type closedLoop struct {
	credit           int
	backoff, retryAt int64
}

// stragglers returns how many of a closed loop's clients may miss a batch: a sixteenth, rounded. Without that allowance, one slow
// or distant client would set the pace of all others. With an eighth, random arrivals would be mistaken for a closed loop.
func stragglers(clients int) int { return (clients + 8) / 16 }

// assumed reports whether the clients are currently treated as a closed loop, so that batches run one at a time.
func (c *closedLoop) assumed() bool { return c.credit > 0 }

// suspect starts a test for a closed loop, unless a closed loop is assumed already or the backoff after the last test has not
// ended.
func (c *closedLoop) suspect(now int64) {
	if !c.assumed() && now >= c.retryAt {
		c.credit = trialBatches
	}
}

// observe updates c.credit after a batch. The batch looks like a closed loop if it had several requests, few requests arrived
// while it was in flight, and the wait for its clients did not time out.
//
// The last condition is needed because, after a burst, randomly arriving requests can fill large batches too. Each of those
// batches is larger than the one before, until the waits time out.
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
