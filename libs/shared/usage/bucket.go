package usage

import "time"

// TurnWaitMax is how long a request over its user's rate may wait for its turn. It is refused if it would have to wait longer. The
// wait and a commit together must fit into half a second, which is the default timeout of nats-py.
const TurnWaitMax = 250 * time.Millisecond

// Bucket is a token bucket that holds at most one second's worth of tokens. Its balance can become negative, so a write that
// needs more tokens than that is allowed too, and delays the following writes.
type Bucket struct {
	rate, tokens float64 // a rate of 0 is no limit
	at           time.Time
}

// NewBucket returns a full bucket.
func NewBucket(rate int64) Bucket { return Bucket{rate: float64(rate), tokens: float64(rate)} }

// Wait returns how long it takes until there is a token.
func (b *Bucket) Wait(now time.Time) time.Duration {
	if now.After(b.at) {
		b.tokens, b.at = min(b.rate, b.tokens+now.Sub(b.at).Seconds()*b.rate), now
	}
	if b.rate == 0 || b.tokens >= 1 {
		return 0
	}
	return max(time.Duration((1-b.tokens)/b.rate*float64(time.Second)), time.Millisecond)
}

// Take takes n tokens.
func (b *Bucket) Take(n int) {
	if b.rate > 0 {
		b.tokens -= float64(n)
	}
}

// Debt returns by how many tokens the balance was negative at the last call of Wait or Take.
func (b *Bucket) Debt() float64 { return max(0, -b.tokens) }
