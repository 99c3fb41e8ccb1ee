package fair

import "sync/atomic"

const (
	// shareFactor limits what one sender may hold of a Pool to this multiple of the amount that remains free.
	shareFactor = 3
	// Busy is the number of small requests in progress at which a sender begins to count as bulk traffic.
	Busy = 128
	// columns is the number of counters in each row of a Usage sketch.
	columns = 1024
)

// WithinShare reports whether a sender may hold the amount own of a resource while the amount left remains free.
func WithinShare(own, left int64) bool { return own <= shareFactor*left }

// Usage tracks an amount for each sender in a count-min sketch, which has a fixed size and needs no lock. A reported amount is
// never too low. It is too high if two senders collide, which happens to a given pair with a probability of 2^-20.
type Usage struct{ rows [2][columns]atomic.Int64 }

// Add adds n to the usage of a sender, and returns the new estimate of that usage.
func (u *Usage) Add(s Sender, n int64) int64 {
	return min(u.rows[0][s.ID%columns].Add(n), u.rows[1][s.ID/columns%columns].Add(n))
}

// Of returns a sender's amount.
func (u *Usage) Of(s Sender) int64 {
	return min(u.rows[0][s.ID%columns].Load(), u.rows[1][s.ID/columns%columns].Load())
}

// Halve halves all amounts, rounding down.
func (u *Usage) Halve() {
	for i := range u.rows {
		for j := range u.rows[i] {
			if c := &u.rows[i][j]; c.Load() > 0 {
				c.Add(-(c.Load() + 1) / 2)
			}
		}
	}
}

// Pool bounds the bytes or slots that are in use. By default, a sender may hold three times what remains free. So a sender that
// floods the pool is refused while the others still have room, and large requests are refused before small ones. All methods may
// be called from any goroutine.
type Pool struct {
	size   int64
	factor int64 // how many times as much a sender may hold as remains free
	used   atomic.Int64
	by     Usage
}

// NewPool returns a pool of which a single sender can take up to share. The pool is a third larger than share.
func NewPool(share int64) *Pool { return NewPoolOfSize(share + (share+shareFactor-1)/shareFactor) }

// NewPoolOfSize returns a pool for all of a bounded resource. A single sender can take three quarters of it.
func NewPoolOfSize(size int64) *Pool { return &Pool{size: size, factor: shareFactor} }

// NewPoolWithReserve returns a pool of which a single sender can take up to share. At most reserve, which must be positive, then
// remains for the others.
func NewPoolWithReserve(share, reserve int64) *Pool {
	factor := (share + reserve - 1) / reserve
	return &Pool{size: share + (share+factor-1)/factor, factor: factor}
}

// Take reserves the amount n for a sender, unless the sender would exceed its share. own is what the sender holds afterwards. A
// pool of which nothing is in use admits any n.
func (p *Pool) Take(s Sender, n int64) (own int64, ok bool) {
	own, used := p.by.Add(s, n), p.used.Add(n)
	if used == n || own <= p.factor*(p.size-used) {
		return own, true
	}
	p.Add(s, -n)
	return own - n, false
}

// Add adds n to what a sender holds, even beyond its share, and reports whether the sender is still within its share. A negative
// n releases that amount.
func (p *Pool) Add(s Sender, n int64) bool {
	return p.by.Add(s, n) <= p.factor*(p.size-p.used.Add(n))
}

// Used returns what all senders hold.
func (p *Pool) Used() int64 { return p.used.Load() }
